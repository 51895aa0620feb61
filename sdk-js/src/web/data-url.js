// `fetch` of a data: URL (RFC 2397).

import { STATE } from './body.js';
import { Response } from './response.js';

/** @param {string} url */
export function readDataUrl(url) {
  const [whole, type, base64, data] = /^data:([^,]*?)(; *base64)?,([^#]*)/i.exec(url) ?? [];
  if (!whole) throw new TypeError('a data: URL needs a comma before its data');
  const text = data.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
  // TypeScript does not know `fromBase64` yet.
  const bytes = base64 ? /** @type {any} */ (Uint8Array).fromBase64(text) : Uint8Array.from(text, (byte) => byte.charCodeAt(0));
  const response = new Response(bytes, { statusText: 'OK', headers: { 'content-type': type || 'text/plain;charset=US-ASCII' } });
  Object.assign(response[STATE], { type: 'basic', url: whole });
  return response;
}
