// One HTTP request to a test node. The bodies stay in this process, and the test host gets the heads.

import { Buffer } from 'node:buffer';
import { checkedResponse, errorResponse, plain } from '../errors.js';
import { env } from '../others.js';
import { Stopped } from './client.js';
import { Call } from './scheduler.js';
import { remoteBody } from './waits.js';

/** @import { NodeResponse } from './client.js' */
/** @import { NodeState } from './node-state.js' */
/** @typedef {{ fetch(request: Request, env: object): unknown }} App */
/** @typedef {{ request: Request, body?: Buffer<ArrayBuffer> }} Received */

/** The defaults of `http.max_head` and `http.max_headers`. */
const MAX_HEAD = 64 << 10;
const MAX_HEADERS = 100;

/** A real node reads a body of up to this size before the handler runs. */
const SMALL_BODY = 1 << 20;

/**
 * Reads a test's request, and adds the headers that a client would send.
 * @type {(path: string, init: RequestInit | undefined) => Promise<Received>}
 */
export async function receive(path, init) {
  const request = new Request(new URL(path, 'http://localhost'), init);
  const { headers, url } = request;
  if (!headers.has('host')) headers.set('host', new URL(url).host);
  if (!request.body) return { request };
  const parts = [];
  for await (const part of request.body) parts.push(part);
  const body = Buffer.concat(parts);
  if (!(init?.body instanceof ReadableStream) && !headers.has('content-length')) headers.set('content-length', String(body.length));
  return { request, body };
}

/**
 * Runs the handler, unless the node refuses the request.
 * @param {NodeState} node
 * @param {App} app
 * @param {Received} received
 * @param {{ maxBody: number, interleave: boolean }} options
 * @returns {Promise<Response>}
 */
export async function exchange(node, app, { request, body }, { maxBody, interleave }) {
  const { method, url } = request;
  const headers = [...request.headers];
  const headSize = url.length + headers.map(([name, value]) => `${name}: ${value}\r\n`).join('').length;
  if (headers.length > MAX_HEADERS || headSize > MAX_HEAD) return new Response(null, { status: 431 });
  const head = { method, path: new URL(url).pathname, headers, length: body?.length ?? 0, 'max-body': maxBody };
  const { session, response } = node.request('begin', { node: node.number, kind: 'handler', request: head, lazy: interleave });
  if (response) return toResponse(response);
  const call = new Call(node, session, interleave ? 'interleaved request' : 'handler');
  const content = body && body.length > SMALL_BODY ? remoteBody(call, new Blob([body]).stream()) : body;
  const given = content ? new Request(request, /** @type {RequestInit} */ ({ body: content, duplex: 'half' })) : request;
  let hasHead = false;
  try {
    return await call.run(() => serve(call, app, given, () => (hasHead = true)));
  } catch (error) {
    if (hasHead) throw error;
    // The node has stopped the guest or a timer has thrown, and the error is logged.
    return error instanceof Stopped ? toResponse(error.response) : plain(500, 'internal error');
  }
}

/** @type {(response: NodeResponse) => Response} */
const toResponse = ({ status, headers, body }) => new Response(body?.length ? body : null, { status, headers });

/**
 * Runs the handler, and reads its whole response. The head and each part of the body commit.
 * @param {Call} call
 * @param {App} app
 * @param {Request} request
 * @param {() => void} onHead
 */
async function serve(call, app, request, onHead) {
  const handle = async () => checkedResponse(await app.fetch(request, env));
  const response = await handle().catch((error) => (call.hasFailed ? Promise.reject(error) : errorResponse(error)));
  if (call.isOver || call.hasFailed) return response;
  /** @type {NodeResponse | undefined} */
  const sent = call.request('respond', { status: response.status, headers: [...response.headers] });
  onHead();
  if (sent?.body) return toResponse(sent);
  if (response.body === null) return sent ? toResponse(sent) : response;
  const parts = [];
  for await (const part of response.body) {
    if (!(part instanceof Uint8Array)) throw new TypeError('a chunk of a body must be a Uint8Array');
    parts.push(Buffer.from(part));
    call.request('call', { name: 'turn.commit', args: [] });
  }
  return new Response(Buffer.concat(parts), sent ?? response);
}
