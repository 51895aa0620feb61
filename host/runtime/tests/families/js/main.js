// Makes the calls that it is told, in one turn: see the README beside this folder.

import { fetch as send } from '@numax/sdk';
import { play } from '../../../../../sdk-js/test/calls.js';

async function put(how, [url, body, milliseconds]) {
  try {
    const answer = await how(url, { method: 'PUT', headers: { 'x-asked': '1' }, body, timeout: Number(milliseconds) });
    return { gives: `${answer.status} ${answer.headers.get('x-answered')} ${(await answer.text()).length}` };
  } catch (e) {
    return { fails: e.code, why: e.detail ?? String(e) };
  }
}

export default {
  async fetch(request) {
    if (request.method !== 'POST') return new Response('javascript\n');
    const calls = await request.json();
    const how = { fetch: send, 'global-fetch': fetch }[calls[0]?.call];
    return Response.json(how ? [await put(how, calls[0].args)] : play(calls));
  },
};
