// Makes the calls that it is told, in one turn: see the README beside this folder.

import { blob, doc, fetch as send, follow, live, maps, set, sql } from '@numax/sdk';
import { play } from '../../../../../../sdk-js/test/calls.js';

async function put(how, [url, body, milliseconds]) {
  try {
    const answer = await how(url, { method: 'PUT', headers: { 'x-asked': '1' }, body, timeout: Number(milliseconds) });
    return { gives: `${answer.status} ${answer.headers.get('x-answered')} ${(await answer.text()).length}` };
  } catch (e) {
    return { fails: e.code, why: e.detail ?? String(e) };
  }
}

function hold(path) {
  if (set('banned').contains('ada')) return new Response('banned', { status: 403 });
  if (path === '/live/doc') {
    live.edit(doc('paper'), { write: true, name: 'Ada' });
  } else {
    follow(maps('live:'));
    live.listenPattern('chat.*', { send: true });
  }
  return new Response();
}

async function file(request, key, query) {
  if (query.has('stream')) return new Response(blob(key).stream());
  if (request.method !== 'PUT') return blob(key).response(request, { inline: query.has('inline') });
  const { size } = await blob(key).put(request.body, { type: request.headers.get('content-type') });
  return new Response(String(size));
}

export default {
  async fetch(request) {
    const { pathname: path, searchParams } = new URL(request.url);
    if (path.startsWith('/blob/')) return file(request, path.slice('/blob/'.length), searchParams);
    if (path === '/live/sql') {
      follow(sql.live(searchParams.get('q')), { key: searchParams.get('key') ?? undefined });
      return new Response();
    }
    if (request.method === 'GET' && path.startsWith('/live/')) return hold(path);
    if (request.method !== 'POST') return new Response('javascript\n');
    const calls = await request.json();
    const how = { fetch: send, 'global-fetch': fetch }[calls[0]?.call];
    return Response.json(how ? [await put(how, calls[0].args)] : await play(calls));
  },
};
