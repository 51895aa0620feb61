// Makes a Request of what the host passes: a resource of wasi:http, or the arguments of the one-call handler.

import { HttpError } from './errors.js';
import { parseHead } from './head.js';
import { BodyReader, headersOf, latin1 } from './wasi.js';
import { fromState } from './web/body.js';
import { Content, joined } from './web/content.js';
import { exclusive } from './web/exclusive.js';
import { appendLine } from './web/headers.js';
import { Request, checkedMethod, checkedUrl } from './web/request.js';

/** @import { Resource } from './wasi.js' */
/** @import { Bytes } from './web/content.js' */
/** @typedef {WasiRequest | WholeRequest} Incoming */

/** A body of up to this size is read before the handler runs: reading it there would end the handler's turn. */
const SMALL = 1 << 20;

const brokenBody = () => new HttpError(400, 'the body of the request could not be read to its end');

/**
 * All of a small body, or a stream.
 * @param {BodyReader} reader
 */
function received(reader) {
  /** @type {Bytes[]} */
  const parts = [];
  let size = 0;
  for (let part; size <= SMALL && (part = reader.next(true)); size += part.length) if (part.length > 0) parts.push(part);
  if (size <= SMALL) return parts.length > 1 ? joined(parts) : (parts[0] ?? '');
  const stream = new ReadableStream(
    {
      async pull(controller) {
        const chunk = parts.shift() ?? (await reader.read());
        if (chunk) controller.enqueue(chunk);
        else controller.close();
      },
      cancel: () => reader.close(),
    },
    { highWaterMark: 0 },
  );
  return exclusive(stream);
}

/** A URL whose path and query the parser leaves as they are. In particular, no segment starts with a dot, encoded or not. */
const PLAIN_URL = /^\w+:\/\/[^/]+(?:\/(?:[\w~-][\w.~%-]*)?)+(?:\?[\w.~%=&+,:/-]*)?$/;

/** The origin of an earlier request, as the parser writes it, and a slash. */
let knownOrigin = 'http://localhost/';

/** Parsing is slow, and most requests need none. @param {string} url */
function normalized(url) {
  if (url.startsWith(knownOrigin) && PLAIN_URL.test(url)) return url;
  const href = checkedUrl(url);
  knownOrigin = href.slice(0, href.indexOf('/', 'https://'.length) + 1);
  return href;
}

/** @type {(incoming: Incoming) => Request} */
export function toRequest(incoming) {
  let method, url;
  try {
    method = checkedMethod(incoming.method);
    url = normalized(incoming.url);
  } catch {
    // TRACE, `Host: a b`: all of it is the client's
    throw new HttpError(400, 'the request has a method or an address that cannot be served');
  }
  const content = method === 'GET' || method === 'HEAD' ? null : new Content(incoming.body());
  return fromState(Request, { url, method, content, headers: () => allHeaders(incoming) });
}

/** @param {Incoming} incoming */
function allHeaders(incoming) {
  const headers = incoming.headers();
  if (!headers) throw new TypeError('this request is over; read its headers before the response ends');
  return headers;
}

/** A request that the host holds. */
export class WasiRequest {
  /** @param {Resource} resource */
  constructor(resource) {
    this.resource = resource;
    const { tag, val } = resource.method();
    this.method = val ?? tag.toUpperCase();
    this.authority = resource.authority() ?? 'localhost';
    this.url = `${resource.scheme()?.tag === 'HTTPS' ? 'https' : 'http'}://${this.authority}${resource.pathWithQuery() ?? '/'}`;
  }

  headers() {
    if (!this.resource) return undefined;
    const headers = headersOf(this.resource);
    appendLine(headers, 'host', this.authority);
    return headers;
  }

  body() {
    return received((this.reader = new BodyReader(this.resource, brokenBody)));
  }

  close() {
    this.reader?.close();
    this.resource[Symbol.dispose]();
    this.resource = undefined;
  }
}

/** A request that has arrived in one call. */
export class WholeRequest {
  /**
   * @param {string} method
   * @param {string} url
   * @param {Bytes} head
   * @param {Bytes | ''} content
   */
  constructor(method, url, head, content) {
    this.method = method;
    this.url = url;
    /** @type {Bytes | undefined} */
    this.head = head;
    this.content = content;
  }

  headers() {
    if (!this.head) return undefined;
    const headers = parseHead(latin1.decode(this.head));
    const start = this.url.indexOf('://') + 3;
    appendLine(headers, 'host', this.url.slice(start, this.url.indexOf('/', start)));
    return headers;
  }

  body() {
    return this.content;
  }

  close() {
    this.head = undefined;
  }
}
