// Files. The documentation is in index.d.ts.

import * as host from '#host';
import { call, plain } from './errors.js';
import { pages } from './families.js';
import { bytes, string, u64 } from './values.js';
import { exclusive, release } from './web/exclusive.js';

/** @import { BlobInfo, Range } from './index.js' */

/** The most bytes that one call passes to the host or gets from it. The host allows 1 MiB; smaller pieces need less memory. */
const PIECE = 256 << 10;

/** @type {(metadata: { size: bigint, contentType: string, etag: string }) => BlobInfo} */
const toInfo = ({ size, contentType, etag }) => ({ size: Number(size), type: contentType, etag });

/**
 * The chunks of a file's source.
 * @param {any} source
 * @returns {Iterable<unknown> | AsyncIterable<unknown>}
 */
function chunksOf(source) {
  if (source === null) return [];
  if (typeof source === 'string' || source instanceof ArrayBuffer || ArrayBuffer.isView(source)) return [source];
  if (source instanceof Blob) return source.stream();
  if (source?.[Symbol.asyncIterator] || source?.[Symbol.iterator]) return source;
  throw new TypeError('the source of a file must be a string, bytes, a Blob, a stream such as request.body, or an iterable of chunks');
}

class SharedBlob {
  /** @param {string} key */
  constructor(key) {
    this.key = string(key, 'a key');
  }

  /**
   * @param {unknown} source
   * @param {{ type?: string | null }} [options]
   */
  async put(source, { type } = {}) {
    const chunks = chunksOf(source);
    const upload = call(host.blobs.begin, this.key, string(type ?? (source instanceof Blob ? source.type : ''), 'the type of a file'));
    try {
      for await (const chunk of chunks) {
        const all = bytes(chunk, 'a chunk of a file');
        for (let at = 0; at < all.length; at += PIECE) call(host.blobs.append, upload, all.subarray(at, at + PIECE));
        release(source, all);
      }
      return toInfo(call(host.blobs.finish, upload));
    } catch (error) {
      host.blobs.abort(upload);
      throw error;
    }
  }

  /**
   * The host reads `Range` and the conditions from the request that it holds. The file is named only by a header, so a copy of the
   * response sends it too.
   * @param {Request} [request]
   * @param {{ inline?: boolean, filename?: string, headers?: HeadersInit }} [options]
   */
  response(request, { inline = false, filename, headers } = {}) {
    if (request !== undefined && !(request instanceof Request)) {
      throw new TypeError('the first argument of response must be the Request, and the options come second; in Hono, pass c.req.raw');
    }
    const options = { inline: Boolean(inline), filename: filename === undefined ? undefined : string(filename, 'a file name') };
    const token = call(host.blobs.serve, this.key, options);
    if (token === undefined) return plain(404, 'not found');
    const response = new Response(null, { headers });
    response.headers.set('numax-blob', token);
    return response;
  }

  /** @param {{ offset?: number, length?: number }} [range] */
  stream(range = {}) {
    const { key } = this;
    let offset = Number(u64(range.offset ?? 0, 'the option `offset`'));
    const length = range.length === undefined ? Infinity : Number(u64(range.length, 'the option `length`'));
    const info = this.info();
    if (!info) return undefined;
    const end = Math.min(offset + length, info.size);
    const stream = new ReadableStream(
      {
        pull(controller) {
          const piece = offset < end ? call(host.blobs.read, key, info.etag, BigInt(offset), Math.min(PIECE, end - offset)) : [];
          offset += piece.length;
          if (piece.length > 0) controller.enqueue(piece);
          else controller.close();
        },
      },
      { highWaterMark: 0 },
    );
    return exclusive(stream);
  }

  info() {
    const metadata = call(host.blobs.stat, this.key);
    return metadata === undefined ? undefined : toInfo(metadata);
  }

  remove() {
    call(host.blobs.remove, this.key);
  }
}

class Blobs {
  /** @param {string} prefix */
  constructor(prefix) {
    this.prefix = string(prefix, 'a prefix');
  }

  /** @param {Range} [range] */
  keys({ prefix = '', ...within } = {}) {
    return pages(host.blobs.keys, { ...within, prefix: this.prefix + string(prefix, 'a prefix') });
  }

  [Symbol.iterator]() {
    return this.keys();
  }
}

/** @param {string} key */
export const blob = (key) => new SharedBlob(key);

export const blobs = (prefix = '') => new Blobs(prefix);
