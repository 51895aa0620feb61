// Adds a file to a response, as the host does for the header `numax-blob`.

/** @typedef {import('./blobs.js').File & import('./blobs.js').ServeOptions} Served */
/** @typedef {{ method: string, headers: Headers }} Head */

/** @param {Served} file */
function disposition({ inline, filename }) {
  const kind = inline ? 'inline' : 'attachment';
  if (!filename) return kind;
  const name = filename.replace(/[\p{Cc}\u200e\u200f\u202a-\u202e\u2066-\u2069/\\]/gu, '_');
  const encoded = encodeURIComponent(name).replace(/[!'()*~]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
  return `${kind}; filename="${name.replace(/[^ -~]|["%;]/gu, '_')}"; filename*=UTF-8''${encoded}`;
}

/**
 * The start and the end of the one range that a request asks for. Undefined means the whole file.
 * @param {Headers} headers
 * @param {string} etag
 * @param {number} size
 */
function requestedRange(headers, etag, size) {
  const [, first, last] = /^bytes=(\d*)-(\d*)$/.exec(headers.get('range') ?? '') ?? [];
  if (!(first || last) || (headers.get('if-range') ?? etag) !== etag) return undefined;
  if (!first) return { start: Math.max(size - Number(last), 0), end: size };
  if (last && Number(last) < Number(first)) return undefined;
  return { start: Number(first), end: last ? Math.min(Number(last) + 1, size) : size };
}

/**
 * @param {Response} response of the handler
 * @param {Head} request
 * @param {Map<string, Served>} files by their tokens
 */
export function withFile(response, request, files) {
  const token = response.headers.get('numax-blob');
  if (token === null) return response;
  const headers = new Headers(response.headers);
  headers.delete('numax-blob');
  if (response.status !== 200) return new Response(response.body, { status: response.status, headers });
  const file = files.get(token);
  if (!file) throw new Error('the header numax-blob does not hold a token of this request');
  const [etag, size] = [`"${file.etag}"`, file.bytes.length];
  // The conditions of other methods are about what they change.
  const conditions = ['GET', 'HEAD'].includes(request.method) ? request.headers : new Headers();
  for (const name of ['content-encoding', 'content-length', 'content-range', 'content-type', 'last-modified']) headers.delete(name);
  headers.set('etag', etag);
  headers.set('accept-ranges', 'bytes');
  headers.set('x-content-type-options', 'nosniff');
  headers.set('content-disposition', disposition(file));
  if (!headers.has('cache-control')) headers.set('cache-control', 'private, no-cache');
  if (file.inline && !/^\s*application\/pdf\s*(;[^,]*)?$/i.test(file.contentType) && !headers.has('content-security-policy')) {
    headers.set('content-security-policy', 'sandbox');
  }
  const cached = (conditions.get('if-none-match') ?? '').split(',').map((tag) => tag.trim().replace(/^W\//, ''));
  if (cached.includes(etag) || cached.includes('*')) return new Response(null, { status: 304, headers });
  const range = request.method === 'HEAD' ? undefined : requestedRange(conditions, etag, size);
  const { start, end } = range ?? { start: 0, end: size };
  if (range) headers.set('content-range', start < end ? `bytes ${start}-${end - 1}/${size}` : `bytes */${size}`);
  if (range && start >= end) {
    for (const name of ['expires', 'cdn-cache-control']) headers.delete(name);
    headers.set('cache-control', 'no-store');
    return new Response(null, { status: 416, headers });
  }
  headers.set('content-type', file.contentType);
  headers.set('content-length', String(end - start));
  return new Response(request.method === 'HEAD' ? null : file.bytes.subarray(start, end), { status: range ? 206 : 200, headers });
}
