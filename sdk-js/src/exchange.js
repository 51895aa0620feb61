// One request and its response over wasi:http/outgoing-handler.

import { handle } from 'wasi:http/outgoing-handler@0.2.12';
import { OutgoingRequest, RequestOptions } from 'wasi:http/types@0.2.12';
import { NumaxError } from './errors.js';
import { cleanups, ready, wake } from './loop.js';
import { BodyReader, BodyWriter, headersOf, lengthOf, tagOf, toFields } from './wasi.js';
import { exclusive } from './web/exclusive.js';

/** @import { Payload, Resource } from './wasi.js' */
/** @typedef {{ url: URL, method: string, headers: import('./web/headers.js').Headers, payload?: Payload }} Hop */
/**
 * @typedef {object} Options
 * @property {(error: NumaxError) => Error} toError makes the error that the caller sees
 * @property {number} [timeout] in milliseconds, for the whole exchange
 * @property {AbortSignal | null} [signal]
 */

/** Bytes of a response that are read before anyone asks. A shorter response frees its connection even if it is never read. */
const READ_AHEAD = 1 << 16;

/** Milliseconds of silence that the host allows to a request with a signal. It is longer than any timer. */
const UNLIMITED = 2 ** 32;

/** @type {(url: URL, tag: string) => NumaxError} */
function failure({ origin }, tag) {
  if (tag === 'HTTP-request-denied') return new NumaxError('denied', `network.outbound = ["${origin}"]`);
  if (tag === 'destination-IP-prohibited') return new NumaxError('denied', `the address of ${origin}; see the node's log`);
  if (tag === 'HTTP-request-URI-invalid') return new NumaxError('invalid', `${origin} is no origin that can be called`);
  return new NumaxError('unavailable', `${origin}: ${tag}`);
}

/** @param {Hop} hop */
function toOutgoing({ url, method, headers, payload }) {
  const empty = ['POST', 'PUT', 'PATCH'].includes(method) ? 0 : null;
  const outgoing = new OutgoingRequest(toFields(headers, payload ? lengthOf(payload) : empty));
  try {
    outgoing.setMethod({ tag: 'other', val: method });
    outgoing.setScheme({ tag: url.protocol === 'https:' ? 'HTTPS' : 'HTTP' });
    outgoing.setAuthority(url.host);
    outgoing.setPathWithQuery(url.pathname + url.search);
    return outgoing;
  } catch (error) {
    outgoing[Symbol.dispose]();
    throw error;
  }
}

/**
 * Three equal timeouts limit the whole exchange. Without a timeout, a signal replaces the host's limit on silence.
 * @param {Options} options
 */
function toOptions({ timeout, signal }) {
  if (timeout === undefined && !signal) return undefined;
  const options = new RequestOptions();
  const nanoseconds = BigInt(timeout ?? UNLIMITED) * 1_000_000n;
  if (timeout !== undefined) options.setConnectTimeout(nanoseconds);
  options.setFirstByteTimeout(nanoseconds);
  options.setBetweenBytesTimeout(nanoseconds);
  return options;
}

export class Exchange {
  #url;
  #options;
  /** @type {BodyWriter | undefined} */
  #writer;
  /** The response, until it has arrived. @type {Resource} */
  #future;
  /** @type {BodyReader | undefined} */
  #reader;
  /** @type {ReadableStreamDefaultController | undefined} */
  #controller;
  /** @type {{ reason: unknown } | undefined} */
  #aborted;

  /**
   * Starts to send the request.
   * @param {Hop} hop
   * @param {Options} options
   */
  constructor(hop, options) {
    this.#url = hop.url;
    this.#options = options;
    try {
      const outgoing = toOutgoing(hop);
      // The host would send an empty body without a length in chunks.
      if (hop.payload) this.#writer = new BodyWriter(outgoing);
      this.#future = handle(outgoing, toOptions(options));
    } catch {
      this.close();
      throw options.toError(new NumaxError('invalid', 'the request has a URL, a method or a header that cannot be sent'));
    }
    cleanups.add(this.#onCallEnd);
    options.signal?.addEventListener('abort', this.#onSignal);
    if (this.#writer) this.#upload(this.#writer, hop.payload);
  }

  /** Waits for the status and headers of the response. Then call `body` or `close`. */
  async head() {
    if (this.#future) await ready(this.#future);
    if (this.#aborted) throw this.#aborted.reason;
    const { tag, val: response } = this.#future.get().val;
    this.#dropFuture();
    if (tag === 'err') {
      this.close();
      throw this.#error(response.tag);
    }
    const head = { status: Number(response.status()), headers: headersOf(response) };
    this.#reader = new BodyReader(response, () => (this.#aborted ? this.#aborted.reason : this.#error('the response broke off')));
    response[Symbol.dispose]();
    return head;
  }

  /** @returns {ReadableStream} */
  body() {
    const stream = new ReadableStream(
      {
        start: (controller) => void (this.#controller = controller),
        pull: async (controller) => {
          try {
            const chunk = await this.#reader?.read();
            if (chunk) return controller.enqueue(chunk);
            controller.close();
            this.close();
          } catch (error) {
            this.#abort(error);
          }
        },
        cancel: () => this.close(),
      },
      { highWaterMark: READ_AHEAD, size: (chunk) => chunk.length },
    );
    return exclusive(stream);
  }

  /** Frees the connection. */
  close() {
    cleanups.delete(this.#onCallEnd);
    this.#options.signal?.removeEventListener('abort', this.#onSignal);
    this.#writer?.abort(this.#aborted?.reason);
    this.#dropFuture();
    this.#reader?.close();
  }

  /** @type {(writer: BodyWriter, payload: Payload | undefined) => Promise<void>} */
  async #upload(writer, payload) {
    try {
      await writer.send(payload);
    } catch (error) {
      // If the host has stopped taking the body, the response says why.
      if (tagOf(error)) writer.abort(error);
      else this.#abort(error);
    }
  }

  #onSignal = () => this.#abort(this.#options.signal?.reason);

  #onCallEnd = () => {
    if (this.#future) console.warn(`a fetch from ${this.#url.origin} was cancelled, because the handler ended without awaiting it`);
    this.#abort(this.#error('the handler ended before the response was read'));
  };

  /** @param {string} tag */
  #error(tag) {
    return this.#options.toError(failure(this.#url, tag));
  }

  /** @param {unknown} reason */
  #abort(reason) {
    this.#aborted ??= { reason };
    this.#controller?.error(reason);
    this.close();
  }

  #dropFuture() {
    if (!this.#future) return;
    wake(this.#future);
    this.#future[Symbol.dispose]();
    this.#future = undefined;
  }
}
