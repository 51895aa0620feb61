// Between the web's Request and Response and wasi:http/outgoing-handler. The engine's own fetch has no timeout, and does not say
// why it failed.

import { handle } from 'wasi:http/outgoing-handler@0.2.12';
import { Fields, OutgoingBody, OutgoingRequest, RequestOptions } from 'wasi:http/types@0.2.12';
import { NumaxError } from './errors.js';
import { chunksOf, headersOf, joined, latin1, write } from './wasi.js';

function failed({ origin }, { tag }) {
  if (tag === 'HTTP-request-denied') return new NumaxError('denied', `network.outbound = ["${origin}"]`);
  if (tag === 'destination-IP-prohibited') return new NumaxError('denied', `the address of ${origin}; see the node's log`);
  if (tag === 'HTTP-request-URI-invalid') return new NumaxError('invalid', `${origin} is no origin that can be called`);
  return new NumaxError('unavailable', `${origin}: ${tag}`);
}

/** Sends the head; gives the body that is to be written, and the answer that is to come. */
function begin(request, url, length, timeout) {
  const head = [...request.headers].filter(([name]) => name !== 'content-length');
  if (!['GET', 'HEAD'].includes(request.method)) head.push(['content-length', String(length)]);
  try {
    const outgoing = new OutgoingRequest(Fields.fromList(head.map(([name, value]) => [name, latin1.encode(value)])));
    outgoing.setMethod({ tag: 'other', val: request.method });
    outgoing.setScheme({ tag: 'other', val: url.protocol.slice(0, -1) });
    outgoing.setAuthority(url.host);
    outgoing.setPathWithQuery(url.pathname + url.search);
    const options = new RequestOptions();
    for (const part of ['Connect', 'FirstByte', 'BetweenBytes']) options[`set${part}Timeout`](BigInt(timeout) * 1_000_000n);
    return [outgoing.body(), handle(outgoing, options)];
  } catch {
    throw new NumaxError('invalid', 'the request has a URL, a method or a header that cannot be sent');
  }
}

export async function send(request, timeout) {
  const url = new URL(request.url);
  const bytes = new Uint8Array(await request.arrayBuffer());
  const [body, coming] = begin(request, url, bytes.length, timeout);
  const stream = body.write();
  let whole = true;
  try {
    write(stream, bytes);
  } catch {
    whole = false; // the answer says why
  }
  stream[Symbol.dispose]();
  if (whole) OutgoingBody.finish(body, undefined);
  else body[Symbol.dispose]();
  const ready = coming.subscribe();
  ready.block();
  ready[Symbol.dispose]();
  const { tag, val: answer } = coming.get().val;
  coming[Symbol.dispose]();
  if (tag === 'err') throw failed(url, answer);
  try {
    const parts = [...chunksOf(answer, () => failed(url, { tag: 'the answer broke off' }))];
    return new Response(parts.length > 0 ? joined(parts) : null, { status: answer.status(), headers: headersOf(answer) });
  } finally {
    answer[Symbol.dispose]();
  }
}
