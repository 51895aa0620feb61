// Completes the engine's streams.

import { hiddenField } from './hidden-field.js';
import { define, expose } from './idl.js';
import { acceptLazyStreams } from './lazy-stream.js';

/** @import { HiddenField } from './hidden-field.js' */

/** Bytes of a Blob in each chunk of its stream. */
const CHUNK = 1 << 16;

/** Whether a stream was read or cancelled. The engine knows this too, but does not tell. @type {HiddenField<true>} */
export const disturbed = hiddenField();

/** The engine's version reads in tasks of the engine's event loop, which cannot run while loop.js waits. */
export const nativeBlobStream = Blob.prototype.stream;

function trackDisturbance() {
  /** @type {HiddenField<ReadableStream>} */
  const streams = hiddenField();
  /** @type {(prototype: any, name: string, note: (receiver: any, result: any) => unknown) => void} */
  const after = (prototype, name, note) => {
    const native = prototype[name];
    /** @param {unknown[]} args */
    prototype[name] = function (...args) {
      const result = native.apply(this, args);
      note(this, result);
      return result;
    };
  };
  after(ReadableStream.prototype, 'getReader', (stream, reader) => streams.set(reader, stream));
  for (const name of ['cancel', 'pipeTo', 'pipeThrough', 'tee']) after(ReadableStream.prototype, name, (stream) => disturbed.set(stream, true));
  for (const { prototype } of [ReadableStreamDefaultReader, ReadableStreamBYOBReader]) {
    for (const name of ['read', 'cancel']) after(prototype, name, (reader) => disturbed.set(streams.get(reader) ?? reader, true));
  }
}

/**
 * @this {ReadableStream}
 * @returns {AsyncIterableIterator<unknown>}
 */
function values({ preventCancel = false } = {}) {
  const reader = this.getReader();
  async function* chunks() {
    try {
      for (let next; !(next = await reader.read()).done; ) yield next.value;
    } finally {
      const cancelled = preventCancel || reader.cancel();
      reader.releaseLock();
      await cancelled;
    }
  }
  return chunks();
}

/**
 * `ReadableStream.from`.
 * @template T
 * @param {Iterable<T> | AsyncIterable<T>} items
 * @returns {ReadableStream<T>}
 */
export function streamFrom(items) {
  const iterable = Object(items);
  const iterator = (iterable[Symbol.asyncIterator] ?? iterable[Symbol.iterator]).call(items);
  return new ReadableStream(
    {
      async pull(controller) {
        const { done, value } = await iterator.next();
        if (done) controller.close();
        else controller.enqueue(await value);
      },
      cancel: (reason) => iterator.return?.(reason),
    },
    { highWaterMark: 0 },
  );
}

/** @param {Blob} blob */
export function* blobChunks(blob) {
  for (let at = 0; at < blob.size; at += CHUNK) yield blob.slice(at, at + CHUNK).bytes();
}

/**
 * @param {(chunk: any) => string | Uint8Array} convert
 * @param {() => string | Uint8Array} end
 */
function converter(convert, end) {
  /** @type {(controller: TransformStreamDefaultController, chunk: string | Uint8Array) => void} */
  const emit = (controller, chunk) => {
    if (chunk.length > 0) controller.enqueue(chunk);
  };
  return new TransformStream({
    transform: (chunk, controller) => emit(controller, convert(chunk)),
    flush: (controller) => emit(controller, end()),
  });
}

class TextDecoderStream {
  /** @param {ConstructorParameters<typeof TextDecoder>} args */
  constructor(...args) {
    const decoder = new TextDecoder(...args);
    const { encoding, fatal, ignoreBOM } = decoder;
    const { readable, writable } = converter((chunk) => decoder.decode(chunk, { stream: true }), () => decoder.decode());
    define(this, { encoding, fatal, ignoreBOM, readable, writable });
  }
}

class TextEncoderStream {
  constructor() {
    const encoder = new TextEncoder();
    // The first half of a surrogate pair waits for the next chunk.
    let held = '';
    /** @param {string} chunk */
    const encode = (chunk) => {
      const text = `${held}${chunk}`;
      held = /[\ud800-\udbff]/.test(text.slice(-1)) ? text.slice(-1) : '';
      return encoder.encode(held ? text.slice(0, -1) : text);
    };
    const { readable, writable } = converter(encode, () => encoder.encode(held));
    define(this, { encoding: 'utf-8', readable, writable });
  }
}

export function installStreams() {
  trackDisturbance();
  acceptLazyStreams();
  define(ReadableStream, { from: streamFrom });
  define(ReadableStream.prototype, { values, [Symbol.asyncIterator]: values });
  define(Blob.prototype, {
    /** @this {Blob} */
    stream() {
      return streamFrom(blobChunks(this));
    },
  });
  expose({ TextDecoderStream, TextEncoderStream });
}
