// Between wasi:http/incoming-handler and the web's Request and Response.
//
// The engine has a fetch event of its own, but that answers one request per instance; this works any number of times.

import { Fields, OutgoingBody, OutgoingResponse, ResponseOutparam } from 'wasi:http/types@0.2.12';
import { HttpError, answer } from './errors.js';
import { env, turn } from './others.js';
import { callable } from './values.js';
import { chunksOf, headersOf, joined, latin1, write } from './wasi.js';

/** A body of up to this size is read before the handler runs: reading it there would end the handler's turn. */
const SMALL = 1 << 20;

/** All of a small body, or a stream. */
function received(body) {
  const parts = [];
  let size = 0;
  for (let part; size <= SMALL && (part = body.next().value); size += part.length) parts.push(part);
  if (size <= SMALL) return joined(parts);
  return new ReadableStream({
    pull(controller) {
      const chunk = parts.shift() ?? body.next().value;
      if (chunk === undefined) controller.close();
      else controller.enqueue(chunk);
    },
    cancel: () => void body.return(),
  });
}

function toRequest(incoming, body) {
  const tag = incoming.method();
  const method = tag.tag === 'other' ? tag.val : tag.tag.toUpperCase();
  const headers = headersOf(incoming);
  const scheme = incoming.scheme()?.tag === 'HTTPS' ? 'https' : 'http';
  const authority = incoming.authority() ?? headers.get('host') ?? 'localhost';
  const init = { method, headers };
  if (method !== 'GET' && method !== 'HEAD') Object.assign(init, { duplex: 'half', body: received(body) });
  const url = `${scheme}://${authority}${incoming.pathWithQuery() ?? '/'}`;
  try {
    return new Request(url, init);
  } catch {
    // TRACE, `Host: a b`: all of it is the client's
    throw new HttpError(400, 'the request has a method or an address that cannot be served');
  }
}

/** The head of an answer, not yet sent. */
function toOutgoing(response) {
  const head = [...response.headers].map(([name, value]) => [name, latin1.encode(value)]);
  let fields;
  try {
    fields = Fields.fromList(head);
  } catch (e) {
    const names = head.map(([name]) => name).join(', ');
    throw new TypeError(`a header of the response may not be set by a module (${(e?.payload ?? e)?.tag}): ${names}`);
  }
  const outgoing = new OutgoingResponse(fields);
  outgoing.setStatusCode(response.status);
  return outgoing;
}

/** `wasi:http/incoming-handler` of a default export with `fetch`. An exception before the head was sent becomes an answer. */
export function http({ default: app }) {
  callable(app?.fetch, 'fetch of the default export (`export default { fetch(request) {…} }`)');
  return { handle: (incoming, out) => serve(app, incoming, out) };
}

async function serve(app, incoming, out) {
  const requestBody = chunksOf(incoming, () => new HttpError(400, 'the body of the request could not be read to its end'));
  let response;
  let outgoing;
  const respond = async (fetch) => {
    response = await answer(fetch);
    outgoing = toOutgoing(response);
  };
  try {
    await respond(() => app.fetch(toRequest(incoming, requestBody), env));
  } catch (e) {
    await respond(() => Promise.reject(e)); // a header that the host does not take
  }
  let body = outgoing.body();
  ResponseOutparam.set(out, { tag: 'ok', val: outgoing }); // the head goes out before the body: answers can stream
  let stream;
  try {
    if (response.body) {
      stream = body.write();
      const reader = response.body.getReader();
      for (let next; !(next = await reader.read()).done; ) write(stream, next.value);
      stream[Symbol.dispose]();
      stream = undefined;
    }
    const whole = body;
    body = undefined; // `finish` takes it, also when it fails
    OutgoingBody.finish(whole, undefined);
  } catch (e) {
    turn.rollback();
    // A client that has gone away, or asked for the head alone, is no fault of the module.
    if (e?.payload?.tag !== 'closed') console.error(`the answer broke off: ${e?.payload?.tag ?? e}\n${e?.stack ?? ''}`);
    stream?.[Symbol.dispose]();
    body?.[Symbol.dispose](); // unfinished: the client sees it too
  } finally {
    requestBody.return();
    incoming[Symbol.dispose]();
  }
}
