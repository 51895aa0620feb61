// What `fetch` adds to an exchange: default headers, redirects and decompression. The host checks each hop against the policy.

import { NumaxError } from './errors.js';
import { Exchange } from './exchange.js';
import { finishInCall } from './loop.js';
import { toPayload } from './wasi.js';
import { STATE, fromState } from './web/body.js';
import { Content, readAll } from './web/content.js';
import { readDataUrl } from './web/data-url.js';
import { Headers } from './web/headers.js';
import { REDIRECTS, Response, allowsBody } from './web/response.js';
import { STATUS_TEXT } from './web/status-text.js';
import { streamFrom } from './web/streams.js';

export { hasOwnSignal } from './web/request.js';

/** @import { Hop, Options } from './exchange.js' */
/** @import { Request } from './web/request.js' */

/** The limit of the Fetch standard. */
const MAX_REDIRECTS = 20;

const BODY_HEADERS = ['content-encoding', 'content-language', 'content-length', 'content-location', 'content-type'];
const CREDENTIALS = ['authorization', 'cookie', 'proxy-authorization'];

/** @type {(headers: Headers, name: string) => string[]} */
const listOf = (headers, name) => headers.get(name)?.split(',').map((item) => item.trim().toLowerCase()) ?? [];

/** @param {Headers} given */
function withDefaults(given) {
  const headers = new Headers(given);
  if (!headers.has('accept')) headers.set('accept', '*/*');
  if (!headers.has('user-agent')) headers.set('user-agent', 'numax');
  if (!headers.has('accept-encoding') && !headers.has('range')) headers.set('accept-encoding', 'gzip, deflate');
  // A request that is forwarded from a browser also offers codings that the engine cannot decode.
  const codings = listOf(headers, 'accept-encoding').filter((coding) => /^(gzip|deflate|identity)\b/.test(coding));
  headers.set('accept-encoding', codings.join(', ') || 'identity');
  return headers;
}

/**
 * Decodes `deflate`. Some servers omit its zlib header, whose first byte names the method 8.
 * @param {ReadableStream} body
 */
function inflated(body) {
  const source = body.getReader();
  /** @type {ReadableStreamDefaultReader | undefined} */
  let output;
  const read = async () => {
    if (output) return output.read();
    const first = await source.read();
    if (first.done) return first;
    const peeked = [first];
    const input = streamOf(async () => peeked.pop() ?? source.read(), (reason) => source.cancel(reason));
    output = input.pipeThrough(new DecompressionStream((first.value[0] & 0x0f) === 8 ? 'deflate' : 'deflate-raw')).getReader();
    return output.read();
  };
  return streamOf(read, (reason) => source.cancel(reason));
}

/** @type {(next: () => Promise<any>, cancel: (reason: unknown) => Promise<any>) => ReadableStream} */
const streamOf = (next, cancel) => streamFrom({ [Symbol.asyncIterator]: () => ({ next, return: cancel }) });

/**
 * Decompresses a body, and removes the headers that describe its compressed form. So the response can be relayed as it is.
 * @param {ReadableStream} body
 * @param {Headers} headers
 */
function decoded(body, headers) {
  const codings = listOf(headers, 'content-encoding').map((coding) => (coding === 'x-gzip' ? 'gzip' : coding));
  if (codings.length === 0 || !codings.every((coding) => coding === 'gzip' || coding === 'deflate')) return body;
  headers.delete('content-encoding');
  headers.delete('content-length');
  return codings.reduceRight((stream, coding) => (coding === 'gzip' ? stream.pipeThrough(new DecompressionStream(coding)) : inflated(stream)), body);
}

/**
 * Turns `hop` into the request that follows a redirect. Returns the reason if there is none.
 * @param {Hop} hop
 * @param {number} status
 * @param {string} location
 */
function redirect(hop, status, location) {
  // Servers send UTF-8 here, and a header has one character for each byte.
  const url = URL.parse(location.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`), hop.url);
  if (!url || url.username || url.password) return 'a redirect has an invalid location';
  if (status === 303 ? hop.method !== 'HEAD' : status < 303 && hop.method === 'POST') {
    hop.method = 'GET';
    hop.payload = undefined;
    for (const name of BODY_HEADERS) hop.headers.delete(name);
  }
  if (hop.payload instanceof ReadableStream) return 'a redirect needs the request body again, but that was a stream';
  if (url.origin !== hop.url.origin) for (const name of CREDENTIALS) hop.headers.delete(name);
  hop.url = url;
  return undefined;
}

/**
 * @param {Request} request
 * @param {Options} options
 * @returns {Promise<Response>}
 */
export async function fetchRequest(request, { toError, timeout }) {
  const { url, method, content, signal, options: { redirect: mode = 'follow', integrity } = {} } = request[STATE];
  if (integrity) throw new TypeError('fetch does not support `integrity`; check the body with crypto.subtle.digest');
  if (url.startsWith('data:')) return readDataUrl(url);
  /** @type {Hop} */
  const hop = { url: new URL(url), method, headers: withDefaults(request.headers), payload: content ? toPayload(content.take()) : undefined };
  for (let redirects = 0; ; redirects++) {
    if (signal?.aborted) throw signal.reason;
    if (!/^https?:$/.test(hop.url.protocol)) throw toError(new NumaxError('invalid', `fetch does not support ${hop.url.protocol} URLs`));
    const exchange = new Exchange(hop, { toError, timeout, signal });
    const { status, headers } = await exchange.head();
    const location = headers.get('location');
    if (mode === 'manual' || location === null || !REDIRECTS.includes(status)) {
      const body = method !== 'HEAD' && allowsBody(status) ? new Content(decoded(exchange.body(), headers)) : null;
      if (!body) exchange.close();
      const where = { type: 'basic', url: hop.url.href.split('#')[0], redirected: redirects > 0 };
      return fromState(Response, { status, statusText: STATUS_TEXT[status] ?? '', headers, content: body, ...where });
    }
    exchange.close();
    let problem;
    if (mode === 'error') problem = 'unexpected redirect';
    else if (redirects === MAX_REDIRECTS) problem = 'too many redirects';
    else problem = redirect(hop, status, location);
    if (problem) throw toError(new NumaxError('unavailable', `${hop.url.origin}: ${problem}`));
  }
}

/** @param {Request | Response} message */
async function buffer(message) {
  const state = message[STATE];
  if (state.content?.data instanceof ReadableStream) state.content = new Content(await readAll(state.content.take()));
}

/**
 * The SDK's `fetch`: both bodies are whole, and the request completes even if the handler does not await it.
 * @param {Request} request
 * @param {number} [timeout] in milliseconds
 */
export function send(request, timeout) {
  const whole = async () => {
    await buffer(request);
    const response = await fetchRequest(request, { toError: (error) => error, timeout });
    await buffer(response);
    return response;
  };
  return finishInCall(whole());
}
