// Every function that takes or fills bytes, called with small arrays while the garbage collector moves them.
//
// /bytes/forced collects at each point where JavaScript can run during a call. /bytes/repeated repeats the calls with garbage of
// varying size, so that collections also start inside the engine's functions. Both take the query parameters `only` (a check's
// name) and `rounds`. The expected values come from Node.js.

import { local } from '@numax/sdk';
import { sign, verify } from 'hono/jwt';

const { subtle } = crypto;
const TEXT = 'The quick brown fox jumps over!!';
const DIGEST = '3707dd4f03384fe33802b841da0cb2f9f81f0d6dabda28cb2e954fd7d820e284';
const MAC = '8fedee3ab4ab1545f33be9c5d7ce758482eb5ee407064b2970e273e3dee457fe';
const ENCRYPTED = 'ab01f84cb6bcc215d09b99968dd9e743448ff84e2b7e73d141149cef1016a28c5944e905b5f00ca0ca3071e13075de4f';
const HMAC = { name: 'HMAC', hash: 'SHA-256' };

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const DATA = encoder.encode(TEXT);
const SIGNATURE = Uint8Array.fromHex(MAC);
/** 44 bytes that inflate to more than one output chunk. */
const DEFLATED = Uint8Array.fromBase64('7cExAQAADAKgrNo/hDG2A0gAAAAAAAAAAAAAAOBeAQAAAAAAAAAAAADggQE=');
const INFLATED = 'a'.repeat(12000) + 'b'.repeat(12000);

function padded(bytes, size) {
  const whole = new Uint8Array(size).fill(0xee);
  whole.set(bytes, 3);
  return whole;
}

/** Each makes a new object with the given bytes. Only a new typed array without an ArrayBuffer holds them in the nursery. */
const SHAPES = {
  inline: (bytes) => new Uint8Array(bytes),
  words: (bytes) => new Uint32Array(new Uint32Array(bytes.buffer, 0, bytes.length / 4)),
  subarray: (bytes) => padded(bytes, bytes.length + 8).subarray(3, 3 + bytes.length),
  dataView: (bytes) => new DataView(padded(bytes, bytes.length + 8).buffer, 3, bytes.length),
  buffer: (bytes) => new Uint8Array(bytes).buffer,
  partOfLarge: (bytes) => padded(bytes, 200).subarray(3, 3 + bytes.length),
};

const view = (source) => (ArrayBuffer.isView(source) ? new Uint8Array(source.buffer, source.byteOffset, source.byteLength) : new Uint8Array(source));
const hex = (source) => view(source).toHex();
const isText = (source) => decoder.decode(source) === TEXT;
const textOf = (stream) => new Response(stream).text();
const hmacKey = (bytes) => subtle.importKey('raw', bytes, HMAC, true, ['sign', 'verify']);

/** Fills the nursery with arrays of zeros, which moves every live object and overwrites its old place. */
function collectGarbage() {
  for (let n = 0; n < 32_000; n++) void new Uint8Array(96);
}

/** An object whose only property runs `collect` when it is read. */
const collecting = (collect, name, value) => Object.defineProperty({}, name, { get: () => (collect(), value) });

/** Waits for an operation, and runs `collect` after each of its first `steps`. */
async function during(collect, operation, steps = 1) {
  for (let step = 0; step < steps; step++) await collect();
  return operation;
}

/** Passes one chunk through a transform stream. */
async function transform(stream, chunk) {
  const writer = stream.writable.getWriter();
  const [output] = await Promise.all([new Response(stream.readable).bytes(), writer.write(chunk), writer.close()]);
  return output;
}

/** Each check gets one of SHAPES and a function that may collect garbage, and returns whether the result is right. */
const CHECKS = {
  digest: async (make, collect) => hex(await subtle.digest(collecting(collect, 'name', 'SHA-256'), make(DATA))) === DIGEST,
  sign: async (make, collect) => hex(await during(collect, subtle.sign('HMAC', await hmacKey(make(DATA)), make(DATA)))) === MAC,
  verify: async (make, collect) => during(collect, subtle.verify('HMAC', await hmacKey(make(DATA)), make(SIGNATURE), make(DATA))),
  async jwk(make, collect) {
    const jwk = await subtle.exportKey('jwk', await during(collect, hmacKey(make(DATA))));
    const key = await subtle.importKey('jwk', jwk, HMAC, true, ['sign']);
    return hex(await during(collect, subtle.sign('HMAC', key, make(DATA)))) === MAC && isText(await subtle.exportKey('raw', key));
  },
  async cipher(make, collect) {
    const key = await subtle.importKey('raw', make(DATA), 'AES-CBC', false, ['encrypt', 'decrypt']);
    const params = () => Object.assign(collecting(collect, 'iv', make(DATA.slice(0, 16))), { name: 'AES-CBC' });
    const encrypted = await during(collect, subtle.encrypt(params(), key, make(DATA)));
    return hex(encrypted) === ENCRYPTED && isText(await subtle.decrypt(params(), key, make(view(encrypted))));
  },
  random(make, collect) {
    const [target, uuid] = [make(DATA), crypto.randomUUID()];
    const array = target instanceof DataView || target instanceof ArrayBuffer ? view(target) : target;
    crypto.getRandomValues(array);
    collect();
    // The chance that random bytes equal 12 given ones is negligible.
    const isFilled = [0, 20].every((at) => hex(view(target).subarray(at, at + 12)) !== hex(DATA.subarray(at, at + 12)));
    return isFilled && /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/.test(uuid);
  },
  decode: (make, collect) => decoder.decode(make(DATA), collecting(collect, 'stream', false)) === TEXT,
  encode(make, collect) {
    const shaped = make(SIGNATURE);
    const target = shaped instanceof Uint8Array ? shaped : view(shaped);
    const text = { toString: () => (collect(), TEXT) };
    return encoder.encodeInto(text, target).written === DATA.length && isText(target) && isText(encoder.encode(text));
  },
  base64(make, collect) {
    const [shaped, target] = [make(DATA), new Uint8Array(DATA.length)];
    const text = (shaped instanceof Uint8Array ? shaped : view(shaped)).toBase64(collecting(collect, 'alphabet', 'base64'));
    target.setFromBase64(btoa({ toString: () => (collect(), atob(text)) }), collecting(collect, 'alphabet', 'base64'));
    return isText(target);
  },
  async blob(make, collect) {
    const blob = new Blob([make(DATA), { toString: () => (collect(), '') }, make(DATA)], collecting(collect, 'type', 'a/b'));
    const half = blob.slice({ valueOf: () => (collect(), DATA.length) });
    return (await blob.text()) === TEXT + TEXT && isText(await half.bytes()) && isText(await half.arrayBuffer());
  },
  async form(make, collect) {
    const form = new FormData();
    form.append('file', new File([make(DATA)], { toString: () => (collect(), 'a.txt') }));
    form.append('text', decoder.decode(make(DATA)));
    collect();
    const parsed = await during(collect, new Response(form).formData());
    return (await parsed.get('file').text()) === TEXT && parsed.get('text') === TEXT;
  },
  clone(make, collect) {
    const moved = make(DATA);
    const last = Object.defineProperty({}, 'x', { enumerable: true, get: collect });
    const [copy, transferred] = structuredClone([make(DATA), moved, last], { transfer: [moved.buffer ?? moved] });
    return isText(copy) && isText(transferred);
  },
  async body(make, collect) {
    const request = new Request('http://localhost/', { method: 'POST', body: make(DATA) });
    const response = new Response(make(DATA));
    const [text, bytes, streamed] = await during(collect, Promise.all([request.text(), response.clone().bytes(), textOf(response.body)]));
    return text === TEXT && isText(bytes) && streamed === TEXT;
  },
  async byteStream(make, collect) {
    const chunk = make(DATA);
    const start = (controller) => controller.enqueue(chunk instanceof ArrayBuffer ? view(chunk) : chunk);
    const reader = new ReadableStream({ type: 'bytes', start }).getReader({ mode: 'byob' });
    return isText((await during(collect, reader.read(new Uint8Array(DATA.length)))).value);
  },
  async textStream(make, collect) {
    const decoded = ReadableStream.from([make(DATA)]).pipeThrough(new TextDecoderStream());
    return (await during(collect, textOf(decoded.pipeThrough(new TextEncoderStream())))) === TEXT;
  },
  async compress(make, collect) {
    const compressed = await during(collect, transform(new CompressionStream('gzip'), make(DATA)));
    return isText(await transform(new DecompressionStream('gzip'), compressed));
  },
  async inflate(make, collect) {
    // The engine looks for `then` on the result of a read, between two output chunks.
    const get = function () {
      if (this.value?.length === 1 << 14) for (let n = 0; n < 4; n++) collect();
    };
    // oxlint-disable-next-line no-extend-native, unicorn/no-thenable
    Object.defineProperty(Object.prototype, 'then', { configurable: true, get });
    try {
      return decoder.decode(await transform(new DecompressionStream('deflate-raw'), make(DEFLATED))) === INFLATED;
    } finally {
      delete Object.prototype.then;
    }
  },
  host(make, collect) {
    local.set('bytes', make(DATA));
    const values = [local.get('bytes'), ...local.getMany(['bytes', 'bytes'])];
    collect();
    return values.every(isText);
  },
  async jwt(_make, collect) {
    const token = await sign({ sub: 'tea' }, TEXT);
    return (await during(collect, verify(token, TEXT, 'HS256'), 5)).sub === 'tea';
  },
};

/** Returns `ok`, or how often each check failed with each shape. */
async function run(query, defaultRounds, collect) {
  const [shapes, rounds] = [Object.entries(SHAPES), Number(query.rounds ?? defaultRounds)];
  const failures = {};
  for (const name of query.only ? [query.only] : Object.keys(CHECKS)) {
    for (let round = 0; round < rounds; round++) {
      const [shape, make] = shapes[round % shapes.length];
      const result = await Promise.try(CHECKS[name], make, collect).catch(String);
      const failure = `${name} ${shape} ${result}`;
      if (result !== true) failures[failure] = (failures[failure] ?? 0) + 1;
      Array(round % 37).fill(0);
    }
  }
  return Object.keys(failures).length === 0 ? 'ok' : JSON.stringify(failures);
}

/** Counts how often the real key accepts a signature that was made with a key of zeros. */
async function acceptedWithWrongKey({ rounds = 20 }) {
  const signature = await subtle.sign('HMAC', await hmacKey(new Uint8Array(DATA.length)), DATA);
  let accepted = 0;
  for (let round = 0; round < rounds; round++) {
    Array(round).fill(0); // Varies the address of the key.
    const result = subtle.verify('HMAC', await hmacKey(DATA), signature, DATA);
    for (let n = 0; n < 4; n++) collectGarbage();
    if (await result) accepted++;
  }
  return `${accepted} accepted`;
}

export const byteTests = {
  forced: (query) => run(query, Object.keys(SHAPES).length, collectGarbage),
  repeated: (query) => run(query, 60, () => {}),
  'wrong-key': acceptedWithWrongKey,
};
