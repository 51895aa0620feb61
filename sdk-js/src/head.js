// Headers as the one-call handler passes them: a line `name:value` for each.

import { Headers, LINES, appendLine, isPlain } from './web/headers.js';

/** @param {string} head */
export function parseHead(head) {
  const headers = new Headers();
  for (let start = 0, end; (end = head.indexOf('\n', start)) >= 0; start = end + 1) {
    const colon = head.indexOf(':', start);
    appendLine(headers, head.slice(start, colon), head.slice(colon + 1, end));
  }
  return headers;
}

/**
 * The lines of `headers`. Undefined if a value is not printable ASCII: wasi:http then decides whether it can be sent.
 * @param {Headers} headers
 * @param {boolean} keepsLength whether to keep Content-Length
 */
export function formatHead(headers, keepsLength) {
  let head = '';
  let isAscii = true;
  headers[LINES].forEach((values, name) => {
    if (name === 'content-length' && !keepsLength) return;
    for (let i = 0; i < values.length; i++) {
      head += `${name}:${values[i]}\n`;
      isAscii &&= isPlain(values[i]);
    }
  });
  return isAscii ? head : undefined;
}
