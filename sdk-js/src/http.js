// The two exports that serve HTTP: wasi:http/incoming-handler, and the one-call handler for small requests.
//
// The engine has a fetch event of its own, but that answers one request per instance; these work any number of times.

import { OutgoingResponse, ResponseOutparam } from 'wasi:http/types@0.2.12';
import { beforeNextCall, checkedResponse, describe, errorResponse } from './errors.js';
import { formatHead, parseHead } from './head.js';
import { WasiRequest, WholeRequest, toRequest } from './incoming.js';
import { finishInCall, hasPendingWork, runCall } from './loop.js';
import { env, turn } from './others.js';
import { reportLeftovers, shortTimers } from './uncaught.js';
import { callable } from './values.js';
import { BodyWriter, lengthOf, tagOf, toFields, toPayload } from './wasi.js';
import { STATE } from './web/body.js';

/** @import { Incoming } from './incoming.js' */
/** @import { Payload, Resource } from './wasi.js' */
/** @import { Bytes, Source } from './web/content.js' */
/** @import { Headers } from './web/headers.js' */
/** @import { Request } from './web/request.js' */
/** @typedef {{ fetch(request: Request, env: object): unknown }} App */
/** @typedef {{ status: number, headers: Headers, body: Source | ReadableStream | undefined }} Reply */
/** @typedef {{ status: number, headers: string, body: string | Bytes }} Returned The bindings encode the strings. */
/** @typedef {{ deliver(reply: Reply): Promise<void> | void }} Client */

/** The largest body that the one-call handler returns. The host copies it at once, while a stream waits for the client. */
const MAX_RETURNED = 256 << 10;

/**
 * Uses up a response.
 * @param {any} response what the handler has returned
 * @returns {Reply}
 */
function toReply(response) {
  try {
    checkedResponse(response);
    const { status, content } = response[STATE];
    return { status, body: content?.take(), headers: response.headers };
  } catch (error) {
    return toReply(errorResponse(error));
  }
}

/**
 * A length in the headers is often copied from another response. It stays only where an empty body cannot tell.
 * @type {(method: string, status: number) => boolean}
 */
const keepsLength = (method, status) => method === 'HEAD' || status === 304;

/** @type {(reply: Reply, incoming: Incoming, out: Resource) => Promise<void> | void} */
function send({ status, headers, body }, incoming, out) {
  const payload = body === undefined ? undefined : toPayload(body);
  const length = payload ? lengthOf(payload) : status === 204 ? null : 0;
  let fields;
  try {
    fields = toFields(headers, !length && keepsLength(incoming.method, status) ? undefined : length);
  } catch (error) {
    return send(toReply(errorResponse(error)), incoming, out);
  }
  const outgoing = new OutgoingResponse(fields);
  if (status !== 200) outgoing.setStatusCode(status);
  const writer = new BodyWriter(outgoing);
  ResponseOutparam.set(out, { tag: 'ok', val: outgoing }); // the head goes out before the body: responses can stream
  try {
    const sending = writer.send(payload);
    if (sending) return sending.catch((error) => breakOff(writer, error)).then(() => incoming.close());
  } catch (error) {
    breakOff(writer, error);
  }
  return incoming.close();
}

/** @type {(writer: BodyWriter, error: unknown) => void} */
function breakOff(writer, error) {
  turn.rollback();
  // The module could not have awaited its timers.
  shortTimers.clear();
  // A client that has gone away, or asked for the head alone, is no fault of the module.
  if (tagOf(error) !== 'closed') console.error(`the response broke off: ${tagOf(error) ?? describe(error)}`);
  writer.abort(error);
}

/**
 * The reply in the form that the one-call handler returns, if it has one.
 * @type {(reply: Reply, method: string) => Returned | undefined}
 */
function toReturned({ status, headers, body = '' }, method) {
  if (typeof body !== 'string' && !(body instanceof Uint8Array)) return undefined;
  // A UTF-16 unit takes up to three bytes.
  if ((typeof body === 'string' ? body.length * 3 : body.length) > MAX_RETURNED) return undefined;
  const head = formatHead(headers, body.length === 0 && keepsLength(method, status));
  return head === undefined ? undefined : { status, headers: head, body };
}

/** @type {(app: App, incoming: Incoming, client: Client) => Promise<void> | void} */
function serve(app, incoming, client) {
  let result;
  try {
    result = app.fetch(toRequest(incoming), env);
  } catch (error) {
    result = errorResponse(error);
  }
  if (result instanceof Response) return client.deliver(toReply(result));
  return Promise.resolve(result).then(
    (response) => client.deliver(toReply(response)),
    (error) => client.deliver(toReply(errorResponse(error))),
  );
}

/** @param {{ default: App }} module */
function appOf({ default: app }) {
  callable(app?.fetch, 'fetch of the default export (`export default { fetch(request) {…} }`)');
  return app;
}

/**
 * `wasi:http/incoming-handler` of a default export with `fetch`. An exception before the head was sent becomes a response.
 * @param {{ default: App }} module
 * @returns {{ handle(request: Resource, out: Resource): Promise<void> | void }}
 */
export function http(module) {
  const app = appOf(module);
  return {
    handle(request, out) {
      const incoming = new WasiRequest(request);
      return runCall(() => serve(app, incoming, { deliver: (reply) => send(reply, incoming, out) }));
    },
  };
}

/** One call of `request-handler`. It holds a small response until no promise job is left, and then returns it. */
class OneCall {
  /**
   * @param {App} app
   * @param {WholeRequest} incoming
   * @param {Resource} out
   */
  constructor(app, incoming, out) {
    this.incoming = incoming;
    this.out = out;
    /** @type {Returned | undefined} */
    this.held = undefined;
    this.running = serve(app, incoming, this);
  }

  /** @param {Reply} reply */
  deliver(reply) {
    const held = (this.held = hasPendingWork() ? undefined : toReturned(reply, this.incoming.method));
    if (!held) return send(reply, this.incoming, this.out);
    this.incoming.close();
    // A response ends the turn. So it must reach the host before any later call that a promise job makes.
    return beforeNextCall(() => {
      this.held = undefined;
      const sending = send({ ...reply, headers: parseHead(held.headers) }, this.incoming, this.out);
      if (sending) void finishInCall(sending);
    });
  }

  /**
   * Call this when no promise job is left.
   * @returns {Returned | undefined | Promise<Returned | undefined>}
   */
  finish() {
    // A promise job can have set a timer after the response.
    if (!this.held || hasPendingWork()) return runCall(() => this.running).then(() => this.release());
    reportLeftovers();
    return this.release();
  }

  release() {
    beforeNextCall(undefined);
    return this.held;
  }
}

/**
 * `request-handler` of the same export. The bindings call `finish` of the result: see bindings.mjs.
 * @param {{ default: App }} module
 * @returns {{ respond(method: string, url: string, head: Bytes, body: Bytes | '', out: Resource): OneCall }}
 */
export function oneCall(module) {
  const app = appOf(module);
  return { respond: (method, url, head, body, out) => new OneCall(app, new WholeRequest(method, url, head, body), out) };
}
