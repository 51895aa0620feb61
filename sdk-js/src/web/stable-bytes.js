// Gives the engine's native functions bytes that garbage collection neither moves nor frees while they are in use.
//
// The engine stores the bytes of a small typed array or ArrayBuffer inside the object, and the collector moves objects. The
// functions wrapped here take the address of the bytes, then allocate or run JavaScript, and only then read from that address.
// An HMAC key even keeps the address for as long as the key lives. All other functions read or fill their bytes at once.

import { hiddenField } from './hidden-field.js';
import { define, expose } from './idl.js';

/** The bytes of a buffer of this size are allocated apart from the object, and never move. The engine inlines up to 96 bytes. */
const STABLE_SIZE = 128;

/** A node warns about components that lack this text: see host/guest/runtime/src/module/js_advisory.rs. Never change it. */
const FIX_MARKER = 'numax-fix:stable-bytes';

/** @param {BufferSource} source */
function stableCopy(source) {
  const bytes = ArrayBuffer.isView(source) ? new Uint8Array(source.buffer, source.byteOffset, source.byteLength) : new Uint8Array(source);
  const copy = new Uint8Array(new ArrayBuffer(Math.max(bytes.length, STABLE_SIZE)), 0, bytes.length);
  copy.set(bytes);
  return copy;
}

/**
 * The size of the buffer that holds `source`, or 0 if `source` is no buffer or view.
 * @param {unknown} source
 */
function bufferSize(source) {
  if (ArrayBuffer.isView(source)) return source.buffer.byteLength;
  return source instanceof ArrayBuffer ? source.byteLength : 0;
}

/**
 * `source`, or a copy if its bytes could move. Invalid input stays as it is, so that the engine reports it.
 * @param {any} source
 */
function stable(source) {
  const size = bufferSize(source);
  return size === 0 || size >= STABLE_SIZE ? source : stableCopy(source);
}

function wrapSubtleCrypto() {
  /** @type {Record<string, Function>} */
  const { digest, importKey, sign, verify } = /** @type {any} */ (SubtleCrypto.prototype);
  /** Keeps the bytes of each key alive. @type {import('./hidden-field.js').HiddenField<Uint8Array>} */
  const keyBytes = hiddenField();
  /** @type {Record<string, (...args: any[]) => Promise<unknown>>} */
  const methods = {
    digest(algorithm, data) {
      return digest.call(this, algorithm, stable(data));
    },
    sign(algorithm, key, data) {
      return sign.call(this, algorithm, key, stable(data));
    },
    verify(algorithm, key, signature, data) {
      return verify.call(this, algorithm, key, stable(signature), stable(data));
    },
    async importKey(format, data, algorithm, extractable, usages) {
      // Large keys are copied too, because the caller may overwrite its array.
      const bytes = bufferSize(data) > 0 ? stableCopy(data) : undefined;
      const key = await importKey.call(this, format, bytes ?? data, algorithm, extractable, usages);
      if (key.type !== 'secret') return key;
      if (bytes) {
        keyBytes.set(key, bytes);
        return key;
      }
      // The engine has checked the JWK, but has already freed the secret that it decoded.
      const secret = /** @type {any} */ (Uint8Array).fromBase64(data.k, { alphabet: 'base64url' });
      return methods.importKey.call(this, 'raw', secret, algorithm, extractable, usages);
    },
  };
  Object.assign(SubtleCrypto.prototype, methods);
}

/**
 * The engine reads `options.stream` after it takes the address, and a getter or proxy can allocate. A subclass leaves the
 * decoders of the bindings, which exist already and pass no options, at their native speed.
 */
function wrapTextDecoder() {
  class StableDecoder extends TextDecoder {
    /** @type {TextDecoder['decode']} */
    decode(input, options) {
      return super.decode(input, typeof options === 'object' && options ? { stream: options.stream } : options);
    }
  }
  expose({ TextDecoder: StableDecoder });
}

/**
 * A stream that passes stable chunks to `destination`.
 * @param {WritableStream} destination
 */
function stableWritable(destination) {
  const writer = destination.getWriter();
  return new WritableStream({
    start: (controller) => void writer.closed.catch((error) => controller.error(error)),
    write: (chunk) => writer.write(stable(chunk)),
    close: () => writer.close(),
    abort: (reason) => writer.abort(reason),
  });
}

/** These streams allocate an output chunk for every 16 KiB, and then continue to read the same input chunk. */
function wrapCompression() {
  /** @type {WeakMap<WritableStream, WritableStream>} */
  const wrappers = new WeakMap();
  for (const { prototype } of [CompressionStream, DecompressionStream]) {
    const native = Object.getOwnPropertyDescriptor(prototype, 'writable');
    Object.defineProperty(prototype, 'writable', {
      get() {
        const writable = native?.get?.call(this);
        if (!wrappers.has(writable)) wrappers.set(writable, stableWritable(writable));
        return wrappers.get(writable);
      },
    });
  }
}

export function installStableBytes() {
  wrapSubtleCrypto();
  wrapTextDecoder();
  wrapCompression();
  define(SubtleCrypto, { [Symbol(FIX_MARKER)]: true });
}
