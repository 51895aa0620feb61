// The content of a request or response. It stays a string, bytes or a Blob until someone asks for a stream, which is slow to make.

import { encodeMultipart } from '../multipart.js';
import { LazyStream, lazyOf } from './lazy-stream.js';
import { blobChunks, disturbed, streamFrom } from './streams.js';

/** @typedef {Uint8Array<ArrayBuffer>} Bytes */
/** @typedef {string | Bytes | Blob} Source Never modified, so contents can share it. */

const encoder = new TextEncoder();

/** @param {Uint8Array[]} parts */
export function joined(parts) {
  const whole = new Uint8Array(parts.reduce((size, part) => size + part.length, 0));
  parts.reduce((at, part) => (whole.set(part, at), at + part.length), 0);
  return whole;
}

/** @param {unknown} chunk */
export function checkedChunk(chunk) {
  if (chunk instanceof Uint8Array) return chunk;
  throw new TypeError(`the stream of a body must give Uint8Array chunks, not ${typeof chunk}; encode text with TextEncoder`);
}

/** @param {string | Bytes} source */
const copied = (source) => (typeof source === 'string' ? encoder.encode(source) : source.slice());

/** @param {Source} source */
function* chunksOf(source) {
  if (source instanceof Blob) yield* blobChunks(source);
  else if (source.length > 0) yield copied(source);
}

/** @param {Source} source */
const open = (source) => streamFrom(chunksOf(source));

/** Whether a stream was read or cancelled. @param {ReadableStream} stream */
function isDisturbed(stream) {
  const lazy = lazyOf(stream);
  if (!lazy) return disturbed.get(stream) === true;
  return lazy.isTaken || (lazy.native !== undefined && disturbed.get(lazy.native) === true);
}

/** Whether `data` is a stream that is locked, read or cancelled. @param {Source | ReadableStream} data */
function isSpent(data) {
  const lazy = lazyOf(data);
  if (lazy && !lazy.native) return lazy.isTaken;
  return data instanceof ReadableStream && (data.locked || isDisturbed(data));
}

/** @param {AsyncIterable<string | Uint8Array>} chunks */
async function* encoded(chunks) {
  for await (const chunk of chunks) yield typeof chunk === 'string' ? encoder.encode(chunk) : chunk;
}

/**
 * All bytes of what `Content.take` gave, in an array that the caller owns.
 * @param {Source | ReadableStream} taken
 * @returns {Promise<Bytes>}
 */
export async function readAll(taken) {
  if (taken instanceof Blob) return taken.bytes();
  if (!(taken instanceof ReadableStream)) return copied(taken);
  const reader = taken.getReader();
  const parts = [];
  for (let next; !(next = await reader.read()).done; ) parts.push(checkedChunk(next.value));
  return joined(parts);
}

export class Content {
  /**
   * @param {Source | ReadableStream} data
   * @param {string} [type] the default for the Content-Type header
   */
  constructor(data, type) {
    this.data = data;
    this.type = type;
    this.taken = false;
  }

  /**
   * The content of what is passed as `body`.
   * @param {any} body
   */
  static of(body) {
    if (typeof body === 'object') {
      if (body instanceof ReadableStream) return new Content(body).usable();
      if (ArrayBuffer.isView(body)) return new Content(new Uint8Array(body.buffer, body.byteOffset, body.byteLength).slice());
      if (body instanceof ArrayBuffer) return new Content(new Uint8Array(body).slice());
      if (body instanceof Blob) return new Content(body, body.type);
      if (body instanceof URLSearchParams) return new Content(`${body}`, 'application/x-www-form-urlencoded;charset=UTF-8');
      if (body instanceof FormData) return new Content(...encodeMultipart(body));
      if (body[Symbol.asyncIterator]) return new Content(streamFrom(encoded(body)));
    }
    return new Content(`${body}`, 'text/plain;charset=UTF-8');
  }

  get used() {
    return this.taken || (this.data instanceof ReadableStream && isDisturbed(this.data));
  }

  usable() {
    if (this.taken || isSpent(this.data)) {
      throw new TypeError('Body is unusable: it is locked, or has already been read. Call clone() first to read it twice');
    }
    return this;
  }

  /** @returns {ReadableStream} */
  stream() {
    if (this.data instanceof ReadableStream) return this.data;
    const lazy = new LazyStream(this.data, open);
    if (this.taken) lazy.take();
    return (this.data = lazy.standIn());
  }

  /**
   * Uses the content up. The result is a stream only if the content is not in memory.
   * @returns {Source | ReadableStream}
   */
  take() {
    if (typeof this.data === 'string' && !this.taken) {
      this.taken = true;
      return this.data;
    }
    const { data } = this.usable();
    this.taken = true;
    return lazyOf(data)?.take() ?? data;
  }

  clone() {
    const { data } = this.usable();
    if (!(data instanceof ReadableStream)) return new Content(data);
    const lazy = lazyOf(data);
    if (lazy) return new Content(lazy.source);
    const [own, other] = data.tee();
    this.data = own;
    return new Content(other);
  }
}
