// Work that every fresh instance would repeat, done once before the snapshot. None of the module's handlers runs here.
//
// The engine compiles regular expressions and its own built-in functions on first use.

import { queueStep } from './loop.js';
import { headersOf } from './wasi.js';

/** The engine keeps the layout of an object only while one such object lives. @type {unknown[]} */
export const kept = [];

/** Uses the web classes as a usual request does. */
export async function warmUp() {
  const fields = { entries: () => [['a', Uint8Array.of(98).slice().subarray(0)]], [Symbol.dispose]() {} };
  const headers = [...headersOf({ headers: () => fields })];
  const request = new Request('http://localhost/', { method: 'POST', headers, body: '{}' });
  const response = Response.json(await request.clone().json());
  kept.push(request, response, new Response(response.body, response), Number.isSafeInteger(1), Number.isInteger(1));
  queueStep();
}
