// Headers and bodies of wasi:http, for serving and for calling out.

import { IncomingBody } from 'wasi:http/types@0.2.12';

/** Bytes of a body read at a time. */
const READ = 65536n;

const encoder = new TextEncoder();
const decoder = new TextDecoder('latin1');

/**
 * Header values, which the web has as strings of one character for each byte. What the web calls latin1 differs from that
 * between 0x80 and 0x9f; most values have nothing of the kind, and the engine's own functions are much faster.
 */
export const latin1 = {
  decode(bytes) {
    const text = decoder.decode(bytes);
    return /[^\0-\xff]/.test(text) ? Array.from(bytes, (byte) => String.fromCharCode(byte)).join('') : text;
  },
  encode(text) {
    const utf8 = encoder.encode(text);
    return utf8.length === text.length ? utf8 : Uint8Array.from(text, (c) => c.charCodeAt(0));
  },
};

/** The body of a request or an answer, read when it is asked for. `broken` makes the error of one that breaks off. */
export function* chunksOf(message, broken) {
  const body = message.consume();
  const stream = body.stream();
  try {
    for (;;) {
      const chunk = stream.blockingRead(READ);
      if (chunk.length > 0) yield chunk;
    }
  } catch (e) {
    if ((e?.payload ?? e)?.tag !== 'closed') throw broken();
  } finally {
    // In the order that the host wants: children first.
    stream[Symbol.dispose]();
    IncomingBody.finish(body)[Symbol.dispose]();
  }
}

/** Writes all of `chunk` and waits only when the host's buffer is full: waiting ends a turn. */
export function write(stream, chunk) {
  for (let at = 0; at < chunk.length; ) {
    const room = Number(stream.checkWrite());
    if (room === 0) {
      const ready = stream.subscribe();
      ready.block();
      ready[Symbol.dispose]();
      continue;
    }
    const end = Math.min(at + room, chunk.length);
    stream.write(chunk.subarray(at, end));
    at = end;
  }
}

export function joined(parts) {
  const whole = new Uint8Array(parts.reduce((size, part) => size + part.length, 0));
  parts.reduce((at, part) => (whole.set(part, at), at + part.length), 0);
  return whole;
}

export function headersOf(message) {
  const headers = new Headers();
  const fields = message.headers();
  for (const [name, value] of fields.entries()) headers.append(name, latin1.decode(value));
  fields[Symbol.dispose]();
  return headers;
}
