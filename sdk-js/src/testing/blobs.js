// The interface `blobs` of a test node. A file is one entry, whose bytes do not count towards the turn's limits.

import { Buffer } from 'node:buffer';
import { createHash, randomUUID } from 'node:crypto';
import { currentCall } from '../parity.js';
import { allowed, copy, keys, page, refuse, write } from './access.js';

/** @typedef {{ bytes: Buffer<ArrayBuffer>, contentType: string, etag: string }} File */
/** @typedef {{ inline: boolean, filename?: string }} ServeOptions */

const FAMILY = 'blobs';
const MAX_FILE = 256 << 20;
const MAX_PIECE = 1 << 20;

/** @type {Map<bigint, { key: string, contentType: string, pieces: Uint8Array[], size: number }>} */
const uploads = new Map();
let lastUpload = 0n;

/** @type {(key: string) => File | undefined} */
const find = (key) => allowed(FAMILY, key).read(FAMILY, key, '');

/** @param {File} file */
const metadata = ({ bytes, contentType, etag }) => ({ size: BigInt(bytes.length), contentType, etag });

/** @param {bigint} id */
const openUpload = (id) => uploads.get(id) ?? refuse('the upload has ended');

export const blobs = {
  /** @type {(key: string, contentType: string) => bigint} */
  begin(key, contentType) {
    allowed(FAMILY, key);
    if (!/^[ -~]{0,1024}$/.test(contentType)) refuse(`the content type ${JSON.stringify(contentType)} is not a valid header value`);
    uploads.set(++lastUpload, { key, contentType: contentType || 'application/octet-stream', pieces: [], size: 0 });
    return lastUpload;
  },

  /** @type {(id: bigint, piece: Uint8Array) => void} */
  append(id, piece) {
    const upload = openUpload(id);
    upload.size += piece.length;
    if (upload.size > MAX_FILE) refuse('a file has at most 256 MiB');
    upload.pieces.push(copy(piece));
  },

  /** @param {bigint} id */
  finish(id) {
    const { key, contentType, pieces } = openUpload(id);
    uploads.delete(id);
    const bytes = Buffer.concat(pieces);
    const file = { bytes, contentType, etag: createHash('sha256').update(`${contentType}\n`).update(bytes).digest('hex').slice(0, 32) };
    write(FAMILY, key, '', file);
    return metadata(file);
  },

  /** @param {bigint} id */
  abort: (id) => void uploads.delete(id),

  /** @param {string} key */
  stat(key) {
    const file = find(key);
    return file && metadata(file);
  },

  /** @type {(key: string, etag: string, offset: bigint, length: number) => Uint8Array} */
  read(key, etag, offset, length) {
    const file = find(key);
    if (file?.etag !== etag) refuse(`the file ${JSON.stringify(key)} was replaced or removed while it was being read`, 'unavailable');
    return copy(file.bytes.subarray(Number(offset), Number(offset) + Math.min(length, MAX_PIECE)));
  },

  /** @param {string} key */
  remove(key) {
    if (find(key)) write(FAMILY, key, '');
  },

  /** @param {import('./access.js').Within} within */
  keys: (within) => page(keys(FAMILY, within)),

  /** @type {(key: string, options: ServeOptions) => string | undefined} */
  serve(key, options) {
    const [file, call] = [find(key), currentCall()];
    if (!call?.kind.endsWith('request')) refuse('a file can be served only during a request');
    if (!file) return undefined;
    const token = randomUUID();
    call.files.set(token, { ...file, ...options });
    return token;
  },
};
