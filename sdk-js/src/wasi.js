// Headers and bodies of wasi:http, for serving and for calling out.

import { Fields, OutgoingBody } from 'wasi:http/types@0.2.12';
import { ready, wake } from './loop.js';
import { checkedChunk } from './web/content.js';
import { release } from './web/exclusive.js';
import { Headers, LINES, appendLine } from './web/headers.js';

/** @import { Bytes, Source } from './web/content.js' */
/** @typedef {any} Resource A resource of the host. */
/** @typedef {Bytes | Blob | ReadableStream} Payload */

/** Bytes of a body read at a time. */
const READ = 65536n;

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const windows1252 = new TextDecoder('latin1');

/**
 * Header values, which the web has as strings of one character for each byte. What the web calls latin1 differs from that
 * between 0x80 and 0x9f; most values have nothing of the kind, and the engine's own functions are much faster.
 */
export const latin1 = {
  /** @param {Bytes} bytes */
  decode(bytes) {
    // In UTF-8, a byte above 0x7f shortens the text or becomes U+FFFD. This test is much faster than the regular expression.
    const ascii = decoder.decode(bytes);
    if (ascii.length === bytes.length && !ascii.includes('\ufffd')) return ascii;
    const text = windows1252.decode(bytes);
    return /[\u0100-\uffff]/.test(text) ? Array.from(bytes, (byte) => String.fromCharCode(byte)).join('') : text;
  },
  /** @param {string} text */
  encode(text) {
    const utf8 = encoder.encode(text);
    return utf8.length === text.length ? utf8 : Uint8Array.from(text, (c) => c.charCodeAt(0));
  },
};

/**
 * The case of an error that the host has returned, or undefined for any other exception.
 * @param {any} error
 * @returns {string | undefined}
 */
export const tagOf = (error) => error?.payload?.tag;

/** A failed stream operation comes with a resource. @param {any} error */
const dropDetail = (error) => error?.payload?.val?.[Symbol.dispose]?.();

/** @param {Resource} message */
export function headersOf(message) {
  const headers = new Headers();
  const fields = message.headers();
  const lines = fields.entries();
  fields[Symbol.dispose]();
  for (let i = 0; i < lines.length; i++) appendLine(headers, lines[i][0], latin1.decode(lines[i][1]));
  return headers;
}

/**
 * @param {Headers} headers
 * @param {number | null | undefined} length replaces Content-Length; null removes it, undefined keeps it
 * @returns {Resource}
 */
export function toFields(headers, length) {
  /** @type {[string, Uint8Array][]} */
  const lines = [];
  const { names, values } = headers[LINES];
  for (let i = 0; i < names.length; i++) {
    if (length === undefined || names[i] !== 'content-length') lines.push([names[i], latin1.encode(values[i])]);
  }
  if (typeof length === 'number') lines.push(['content-length', encoder.encode(`${length}`)]);
  try {
    return Fields.fromList(lines);
  } catch (error) {
    throw new TypeError(`one of these headers cannot be sent (${tagOf(error)}): ${[...headers.keys()].join(', ')}`);
  }
}

/** @type {(taken: Source | ReadableStream) => Payload} */
export const toPayload = (taken) => (typeof taken === 'string' ? encoder.encode(taken) : taken);

/** @param {Payload} payload */
export function lengthOf(payload) {
  if (payload instanceof Uint8Array) return payload.length;
  return payload instanceof Blob ? payload.size : undefined;
}

/** Reads the body of an incoming request or response. */
export class BodyReader {
  /**
   * @param {Resource} message
   * @param {() => unknown} broken makes the error for a body that cannot be read to its end
   */
  constructor(message, broken) {
    this.body = message.consume();
    this.stream = this.body.stream();
    this.broken = broken;
  }

  /**
   * The next bytes, which may be none yet. Undefined is the end.
   * @param {boolean} blocking
   * @returns {Bytes | undefined}
   */
  next(blocking) {
    if (!this.stream) throw this.broken();
    try {
      return blocking ? this.stream.blockingRead(READ) : this.stream.read(READ);
    } catch (error) {
      this.close();
      if (tagOf(error) === 'closed') return undefined;
      dropDetail(error);
      throw this.broken();
    }
  }

  /** The next chunk, or undefined at the end. */
  async read() {
    for (;;) {
      const chunk = this.next(false);
      if (chunk?.length !== 0) return chunk;
      await ready(this.stream);
    }
  }

  close() {
    if (!this.stream) return;
    wake(this.stream);
    this.stream[Symbol.dispose]();
    this.body[Symbol.dispose]();
    this.stream = undefined;
  }
}

/** Writes the body of an outgoing request or response. */
export class BodyWriter {
  /** @param {Resource} message */
  constructor(message) {
    this.body = message.body();
    this.stream = this.body.write();
  }

  /**
   * Writes all of `payload` and finishes the body. Returns a promise only if it must wait. After an error, call `abort`.
   * @param {Payload | undefined} payload
   * @returns {Promise<void> | void}
   */
  send(payload) {
    if (payload instanceof Uint8Array) payload = this.offer(payload);
    return payload ? this.pump(payload) : this.finish();
  }

  /**
   * Writes what the host has room for, and returns the rest.
   * @template {ArrayBufferLike} T
   * @param {Uint8Array<T>} bytes
   */
  offer(bytes) {
    while (this.stream && bytes.length > 0) {
      const room = Number(this.stream.checkWrite());
      if (room === 0) return bytes;
      if (room >= bytes.length) return void this.stream.write(bytes);
      this.stream.write(bytes.subarray(0, room));
      bytes = bytes.subarray(room);
    }
    return undefined;
  }

  /** @param {Uint8Array} bytes */
  async write(bytes) {
    for (let rest = this.offer(bytes); rest; rest = this.offer(rest)) await ready(this.stream);
  }

  /** @param {Payload} payload */
  async pump(payload) {
    if (payload instanceof Uint8Array) {
      await this.write(payload);
    } else {
      this.reader = (payload instanceof Blob ? payload.stream() : payload).getReader();
      for (let next; !(next = await this.reader.read()).done; ) {
        await this.write(checkedChunk(next.value));
        release(payload, next.value);
      }
    }
    this.finish();
  }

  finish() {
    if (!this.stream) return;
    this.stream[Symbol.dispose]();
    this.stream = undefined;
    OutgoingBody.finish(this.body, undefined);
  }

  /**
   * Drops an unfinished body. The receiver sees that it is incomplete.
   * @param {unknown} [reason]
   */
  abort(reason) {
    if (!this.stream) return;
    dropDetail(reason);
    wake(this.stream);
    this.stream[Symbol.dispose]();
    this.body[Symbol.dispose]();
    this.stream = undefined;
    this.reader?.cancel(reason).catch(() => {});
  }
}
