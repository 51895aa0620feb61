// Headers as the one-call handler passes them: a line `name:value` for each.

import { Headers, LINES, isPlain } from './web/headers.js';

/** @param {string} head */
export function parseHead(head) {
  const headers = new Headers();
  const lines = headers[LINES];
  lines.isPlain = false;
  for (let start = 0, end; (end = head.indexOf('\n', start)) >= 0; start = end + 1) {
    const colon = head.indexOf(':', start);
    lines.append(head.slice(start, colon), head.slice(colon + 1, end));
  }
  return headers;
}

/**
 * The lines of `headers`. Undefined if a value is not printable ASCII: wasi:http then decides whether it can be sent.
 * @param {Headers} headers
 * @param {boolean} keepsLength whether to keep Content-Length
 */
export function formatHead(headers, keepsLength) {
  const lines = headers[LINES];
  const { names, values } = lines;
  let head = '';
  for (let i = 0; i < names.length; i++) {
    if (names[i] === 'content-length' && !keepsLength) continue;
    if (!lines.isPlain && !isPlain(values[i])) return undefined;
    head += `${names[i]}:${values[i]}\n`;
  }
  return head;
}
