// WebCrypto without packages. sdk-js/test/crypto-intl.test.js checks that Node.js gives the same results.

import { fixtures } from './fixtures.js';

const { subtle } = crypto;
const bytes = (length, start = 0) => Uint8Array.from({ length }, (_, i) => start + i);
const hex = (buffer) => Array.from(new Uint8Array(buffer), (byte) => byte.toString(16).padStart(2, '0')).join('');
const digest = async (buffer) => hex(await subtle.digest('SHA-256', buffer)).slice(0, 8);
const decode = (text) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
const sorted = (object) => new TextEncoder().encode(JSON.stringify(object, Object.keys(object).sort()));
const each = (list, f) => Promise.all(list.map(f));
// Node.js 20 calls one error InvalidAccessException.
const failure = (promise) => promise.then(() => 'accepted', (error) => error.name.replace('Exception', 'Error'));

const DATA = bytes(50).subarray(3, 43);
const HASHES = ['SHA-1', 'SHA-256', 'SHA-384', 'SHA-512'];
const RS256 = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' };
const ES256 = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const GCM = { name: 'AES-GCM', iv: bytes(12) };
const SIGNERS = [RS256, ES256, { ...ES256, namedCurve: 'P-384' }, { ...ES256, namedCurve: 'P-521' }, { name: 'Ed25519' }];
const AGREEMENTS = [...['P-256', 'P-384', 'P-521'].map((namedCurve) => ({ name: 'ECDH', namedCurve })), { name: 'X25519' }];

const privateJwk = ({ name, namedCurve }) => fixtures.keys[name.startsWith('RSA') ? 'RSA' : (namedCurve ?? name)];
const publicJwk = (algorithm) => Object.fromEntries(Object.entries(privateJwk(algorithm)).filter(([name]) => /^(kty|crv|[nexy])$/.test(name)));
const privateKey = (algorithm, usages = ['sign']) => subtle.importKey('jwk', privateJwk(algorithm), algorithm, true, usages);
const publicKey = (algorithm, usages = ['verify']) => subtle.importKey('jwk', publicJwk(algorithm), algorithm, true, usages);
const secretKey = (algorithm, usages, length = 32) => subtle.importKey('raw', bytes(length), algorithm, false, usages);
const derive = async (algorithm, bits = 264) => subtle.deriveBits(algorithm, await secretKey(algorithm.name, ['deriveBits']), bits);

async function encrypt(algorithm, data = DATA, keyLength = 32) {
  const key = await secretKey(algorithm.name, ['encrypt', 'decrypt'], keyLength);
  const encrypted = await subtle.encrypt(algorithm, key, data);
  return (await digest(await subtle.decrypt(algorithm, key, encrypted))) === (await digest(data)) ? digest(encrypted) : 'not restored';
}

/** Exports a key in each format, imports it again, and digests what it saw. */
async function convert(key, formats) {
  const results = await each(formats, async (format) => {
    const exported = await subtle.exportKey(format, key);
    const jwk = await subtle.exportKey('jwk', await subtle.importKey(format, exported, key.algorithm, true, key.usages));
    // Versions of Node.js disagree on the `alg` of Ed25519.
    return [hex(exported), hex(sorted({ ...jwk, alg: jwk.kty === 'OKP' || jwk.alg }))];
  });
  return digest(new TextEncoder().encode(results.join()));
}

const atTopLevel = {
  keys: [await privateKey(ES256), await publicKey(ES256)],
  mac: await digest(await subtle.sign('HMAC', await secretKey({ name: 'HMAC', hash: 'SHA-256' }, ['sign']), DATA)),
};

export const cases = {
  'top-level': async () => [atTopLevel.mac, await subtle.verify(ES256, atTopLevel.keys[1], await subtle.sign(ES256, atTopLevel.keys[0], DATA), DATA)],
  'private-formats': () => each(SIGNERS, async (algorithm) => convert(await privateKey(algorithm), ['pkcs8'])),
  'public-formats': () => each(SIGNERS, async (algorithm) => convert(await publicKey(algorithm), algorithm === RS256 ? ['spki'] : ['spki', 'raw'])),
  'secret-formats': async () => convert(await subtle.importKey('jwk', { kty: 'oct', k: '_-'.repeat(16) }, 'aes-gcm', true, ['encrypt']), ['raw']),
  async 'compressed-point'() {
    const point = new Uint8Array(await subtle.exportKey('raw', await publicKey(ES256)));
    const key = await subtle.importKey('raw', Uint8Array.of(2 + (point[64] & 1), ...point.subarray(1, 33)), ES256, true, ['verify']);
    return (await subtle.exportKey('jwk', key)).y === publicJwk(ES256).y;
  },
  async 'key-properties'() {
    const key = await publicKey(RS256);
    const { name, hash, modulusLength, publicExponent } = key.algorithm;
    return [key instanceof CryptoKey, key.constructor.name, `${key}`, key.type, key.usages, name, hash.name, modulusLength, hex(publicExponent)];
  },
  'verify-node': () =>
    each(fixtures.signatures, async ([algorithm, text]) => {
      const [key, signature] = [await publicKey(algorithm), decode(text)];
      const results = await each([[signature, DATA], [signature, bytes(1)], [signature.subarray(1), DATA]], (args) => subtle.verify(algorithm, key, ...args));
      return results.map(Number).join('');
    }),
  sign: () =>
    each(fixtures.signatures.slice(1), async ([algorithm]) =>
      Number(await subtle.verify(algorithm, await publicKey(algorithm), await subtle.sign(algorithm, await privateKey(algorithm), DATA), DATA)),
    ),
  'sign-repeatable': () => each([RS256, { name: 'Ed25519' }], async (algorithm) => digest(await subtle.sign(algorithm, await privateKey(algorithm), DATA))),
  hmac: () =>
    each(HASHES, async (hash) => {
      const key = await secretKey({ name: 'HMAC', hash }, ['sign', 'verify']);
      const mac = await subtle.sign('HMAC', key, DATA);
      const candidates = [mac, mac.slice(0, 8), bytes(0), bytes(mac.byteLength), Uint8Array.of(...new Uint8Array(mac), 0)];
      return [await digest(mac), (await each(candidates, (candidate) => subtle.verify('HMAC', key, candidate, DATA))).map(Number).join('')];
    }),
  'aes-keys': () => each([16, 24, 32], (length) => encrypt(GCM, DATA, length)),
  'aes-gcm': () => each([{ iv: bytes(16) }, { additionalData: bytes(5) }, { tagLength: 96 }, { tagLength: 112 }], (more) => encrypt({ ...GCM, ...more })),
  'aes-sizes': () => each([0, 1 << 20], (length) => encrypt(GCM, new Uint8Array(length))),
  'aes-cbc': () => each([0, 16, 17], (length) => encrypt({ name: 'AES-CBC', iv: bytes(16) }, bytes(length))),
  'aes-ctr': () => each([2, 64, 128], (length) => encrypt({ name: 'AES-CTR', counter: new Uint8Array(16).fill(255), length })),
  wrap: () =>
    each([['raw', 'AES-KW'], ['jwk', 'AES-KW'], ['raw', GCM], ['jwk', GCM]], async ([format, algorithm]) => {
      const wrapper = await secretKey(algorithm, ['wrapKey', 'unwrapKey']);
      const wrapped = await subtle.wrapKey(format, await subtle.importKey('raw', bytes(16), 'AES-CBC', true, ['encrypt']), wrapper, algorithm);
      const key = await subtle.unwrapKey(format, wrapped, wrapper, algorithm, 'AES-CBC', true, ['encrypt']);
      return [format === 'raw' ? await digest(wrapped) : format, await digest(await subtle.exportKey('raw', key))];
    }),
  hkdf: () => each(HASHES, async (hash) => digest(await derive({ name: 'HKDF', hash, salt: bytes(0), info: DATA }))),
  pbkdf2: () => each(HASHES, async (hash) => digest(await derive({ name: 'PBKDF2', hash, salt: DATA, iterations: 1000 }))),
  agree: () =>
    each(AGREEMENTS, async (algorithm) => {
      const [params, key] = [{ ...algorithm, public: await publicKey(algorithm, []) }, await privateKey(algorithm, ['deriveBits', 'deriveKey'])];
      const derived = await subtle.deriveKey(params, key, { name: 'AES-GCM', length: 128 }, true, ['encrypt']);
      return [await digest(await subtle.deriveBits(params, key, null)), await digest(await subtle.exportKey('raw', derived))];
    }),
  'generate-pairs': () =>
    each(AGREEMENTS, async (algorithm) => {
      const [a, b] = await each([0, 1], () => subtle.generateKey(algorithm, false, ['deriveBits']));
      const shared = async (own, peer) => hex(await subtle.deriveBits({ ...algorithm, public: peer.publicKey }, own.privateKey, 256));
      return (await shared(a, b)) === (await shared(b, a)) && (await shared(a, b)) !== (await shared(a, a));
    }),
  'generate-secrets': () => each(HASHES, async (hash) => (await subtle.exportKey('raw', await subtle.generateKey({ name: 'HMAC', hash }, true, ['sign']))).byteLength),
  'bad-jwks': () =>
    each([{ y: publicJwk(ES256).x }, { crv: 'P-384' }, { kty: 'RSA' }, { alg: 'ES384' }, { use: 'enc' }, { key_ops: ['sign'] }, { ext: false }], (change) =>
      failure(subtle.importKey('jwk', { ...publicJwk(ES256), ...change }, ES256, true, ['verify'])),
    ),
  'bad-der': () => each([bytes(0), bytes(90, 48)], (der) => failure(subtle.importKey('spki', der, RS256, true, ['verify']))),
  async misuse() {
    const key = await secretKey(GCM, ['decrypt']);
    const attempts = [subtle.exportKey('raw', key), subtle.encrypt(GCM, key, DATA), subtle.decrypt(GCM, key, DATA), subtle.decrypt(GCM, key, 'text')];
    return each([...attempts, publicKey(ES256, ['sign']), secretKey(GCM, []), secretKey(GCM, ['encrypt'], 5)], failure);
  },
  'no-oaep': () => publicKey({ name: 'RSA-OAEP', hash: 'SHA-256' }, ['encrypt']),
  'no-other-salt': async () => subtle.verify({ name: 'RSA-PSS', saltLength: 0 }, await publicKey({ ...RS256, name: 'RSA-PSS' }), DATA, DATA),
  'no-short-rsa': () => subtle.importKey('jwk', { kty: 'RSA', n: '_'.repeat(172), e: 'AQAB' }, RS256, true, ['verify']),
  'no-other-iv': () => encrypt({ ...GCM, iv: bytes(8) }),
  'no-huge-data': () => encrypt(GCM, new Uint8Array(16 << 20)),
  'no-endless-pbkdf2': () => derive({ name: 'PBKDF2', hash: 'SHA-256', salt: DATA, iterations: 4e9 }),
};

export default {
  async fetch(request) {
    const name = new URL(request.url).pathname.slice('/case/'.length);
    return new Response(await cases[name]().then(String, (error) => `${error.name}: ${error.message}`));
  },
};
