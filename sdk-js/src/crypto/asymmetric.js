// Imports, exports and generates key pairs. A key is kept as PKCS #8 or as a SubjectPublicKeyInfo, which the host takes.

import { hostIsAvailable } from '../errors.js';
import { ALGORITHMS, accessError, dataError, notSupported, readBytes, required } from './arguments.js';
import {
  BIT_STRING, INTEGER, OCTET_STRING, SEQUENCE,
  concat, decode, decodeSequence, encode, encodeInteger, fromHex, member, toBase64url, toHex, trimmed,
} from './encoding.js';
import { callHost, randomBytes } from './host.js';
import { checkGeneration, checkKey } from './limits.js';

/** @import { Bytes, Jwk, KeyAlgorithm, Material, Params } from './types.js' */

/**
 * The content of the AlgorithmIdentifier for each kind of key (RFC 3279, 5480 and 8410).
 * @type {Record<string, string>}
 */
const IDENTIFIERS = {
  RSA: '06092a864886f70d0101010500',
  'P-256': '06072a8648ce3d020106082a8648ce3d030107',
  'P-384': '06072a8648ce3d020106052b81040022',
  'P-521': '06072a8648ce3d020106052b81040023',
  Ed25519: '06032b6570',
  X25519: '06032b656e',
};

/** @type {Record<string, number>} */
const COORDINATE_BYTES = { 'P-256': 32, 'P-384': 48, 'P-521': 66 };

/** The integers of an RSA private key, in the order of PKCS #1. A public key has the first two. */
const RSA_MEMBERS = ['n', 'e', 'd', 'p', 'q', 'dp', 'dq', 'qi'];

/** The first byte of an uncompressed point, and the tag of the point in a private key. */
const [UNCOMPRESSED, PUBLIC_POINT] = [0x04, 0xa1];

/** @param {{ name: string, namedCurve?: string }} algorithm */
function kindOf(algorithm) {
  const { kty } = ALGORITHMS[algorithm.name];
  if (kty !== 'EC') return kty === 'RSA' ? kty : algorithm.name;
  const curve = String(required(algorithm, 'namedCurve'));
  if (!Object.hasOwn(COORDINATE_BYTES, curve)) throw notSupported(`numax supports the curves P-256, P-384 and P-521, not ${curve}`);
  return curve;
}

/** @type {(kind: string, key: Bytes) => Bytes} */
const toSpki = (kind, key) => encode(SEQUENCE, encode(SEQUENCE, fromHex(IDENTIFIERS[kind])), encode(BIT_STRING, [0], key));

/** @type {(kind: string, key: Bytes) => Bytes} */
const toPkcs8 = (kind, key) =>
  encode(SEQUENCE, encode(INTEGER, [0]), encode(SEQUENCE, fromHex(IDENTIFIERS[kind])), encode(OCTET_STRING, key));

/**
 * The key inside PKCS #8 or a SubjectPublicKeyInfo.
 * @type {(kind: string, type: string, bytes: Bytes) => Bytes}
 */
function innerKey(kind, type, bytes) {
  const tags = type === 'private' ? [INTEGER, SEQUENCE, OCTET_STRING] : [SEQUENCE, BIT_STRING];
  const [identifier, key] = decodeSequence(bytes, ...tags).slice(-2);
  if (toHex(identifier) !== IDENTIFIERS[kind]) throw dataError(`the key is not of the kind ${kind}`);
  return type === 'private' ? key : key.subarray(1);
}

/** @type {(type: string, key: Bytes) => Bytes[]} */
function rsaIntegers(type, key) {
  if (type === 'public') return decodeSequence(key, INTEGER, INTEGER).map(trimmed);
  return decodeSequence(key, INTEGER, ...RSA_MEMBERS.map(() => INTEGER)).slice(1).map(trimmed);
}

/** @type {(params: Params, type: 'private' | 'public', bytes: Bytes) => Material} */
function fromDer(params, type, bytes) {
  const kind = kindOf(params);
  const key = innerKey(kind, type, bytes);
  /** @type {KeyAlgorithm} */
  const algorithm = { name: params.name };
  if (kind in COORDINATE_BYTES) algorithm.namedCurve = kind;
  if (kind === 'RSA') {
    const [modulus, publicExponent] = rsaIntegers(type, key);
    const modulusLength = (modulus.length - 1) * 8 + 32 - Math.clz32(modulus[0]);
    Object.assign(algorithm, { modulusLength, publicExponent, hash: { name: required(params, 'hash') } });
  }
  checkKey({ type, algorithm });
  // The host checks a key at each use, so one that a top level imports is checked later.
  if (hostIsAvailable()) callHost('publicKey', bytes);
  return { type, algorithm, bytes };
}

/** @type {(kind: string, jwk: Jwk) => Bytes} */
function jwkToDer(kind, jwk) {
  const isPublic = jwk.d === undefined;
  if (kind === 'RSA') {
    const integers = RSA_MEMBERS.slice(0, isPublic ? 2 : undefined).map((name) => encodeInteger(member(jwk, name)));
    if (isPublic) return toSpki(kind, encode(SEQUENCE, ...integers));
    return toPkcs8(kind, encode(SEQUENCE, encode(INTEGER, [0]), ...integers));
  }
  if (jwk.crv !== kind) throw dataError(`the JWK's "crv" is ${jwk.crv}, not ${kind}`);
  if (jwk.kty === 'OKP') return isPublic ? toSpki(kind, member(jwk, 'x')) : toPkcs8(kind, encode(OCTET_STRING, member(jwk, 'd')));
  // Some issuers drop or add leading zeros, which Node.js accepts.
  const padded = (/** @type {string} */ name) => {
    const digits = trimmed(member(jwk, name));
    if (digits.length > COORDINATE_BYTES[kind]) throw dataError(`the JWK's "${name}" is too long for ${kind}`);
    return concat(new Uint8Array(COORDINATE_BYTES[kind] - digits.length), digits);
  };
  const point = concat([UNCOMPRESSED], padded('x'), padded('y'));
  if (isPublic) return toSpki(kind, point);
  const tagged = encode(PUBLIC_POINT, encode(BIT_STRING, [0], point));
  return toPkcs8(kind, encode(SEQUENCE, encode(INTEGER, [1]), encode(OCTET_STRING, padded('d')), tagged));
}

/** @type {(format: string, data: any, params: Params) => Material} */
export function importKey(format, data, params) {
  const kind = kindOf(params);
  if (format === 'jwk') return fromDer(params, data.d === undefined ? 'public' : 'private', jwkToDer(kind, data));
  const bytes = readBytes(data, 'the key');
  if (format !== 'raw') return fromDer(params, format === 'spki' ? 'public' : 'private', bytes);
  if (kind === 'RSA') throw notSupported('RSA keys have no raw format');
  return fromDer(params, 'public', toSpki(kind, bytes));
}

/** @type {(kind: string, key: Material) => Bytes} */
function publicPoint(kind, { type, bytes }) {
  const key = innerKey(kind, type, bytes);
  const isCompressed = kind in COORDINATE_BYTES && key[0] !== UNCOMPRESSED;
  return type === 'private' || isCompressed ? innerKey(kind, 'public', callHost('publicKey', bytes)) : key;
}

/** @type {(format: string, key: Material) => Bytes} */
export function exportBytes(format, key) {
  const kind = kindOf(key.algorithm);
  if ((format === 'pkcs8') !== (key.type === 'private') || (format === 'raw' && kind === 'RSA')) {
    throw accessError(`a ${key.type} ${kind} key cannot be exported as ${format}`);
  }
  if (format === 'pkcs8') return key.bytes;
  return format === 'raw' ? publicPoint(kind, key) : toSpki(kind, publicPoint(kind, key));
}

/** @type {(key: Material) => Jwk} */
export function exportJwk(key) {
  const kind = kindOf(key.algorithm);
  const inner = innerKey(kind, key.type, key.bytes);
  if (kind === 'RSA') return Object.fromEntries(rsaIntegers(key.type, inner).map((value, i) => [RSA_MEMBERS[i], toBase64url(value)]));
  const [point, size] = [publicPoint(kind, key), COORDINATE_BYTES[kind]];
  const jwk = size
    ? { crv: kind, x: toBase64url(point.subarray(1, 1 + size)), y: toBase64url(point.subarray(1 + size)) }
    : { crv: kind, x: toBase64url(point) };
  if (key.type === 'public') return jwk;
  return { ...jwk, d: toBase64url(size ? decodeSequence(inner, INTEGER, OCTET_STRING)[1] : decode(inner, OCTET_STRING)[0]) };
}

/**
 * A public key and its private key.
 * @param {Params} params
 */
export function generate(params) {
  checkGeneration(params);
  const kind = kindOf(params);
  const pkcs8 = callHost('generateKey', kind === 'RSA' ? `RSA-${params.modulusLength}` : kind, randomBytes(32));
  return [fromDer(params, 'public', callHost('publicKey', pkcs8)), fromDer(params, 'private', pkcs8)];
}
