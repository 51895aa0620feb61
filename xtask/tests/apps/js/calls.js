// Outgoing requests. Each function takes the global `fetch` or the SDK's.

import { env } from '@numax/sdk';
import { bytes, collect, formOf, outcomes, post, streamOf, up } from './support.js';

const text = async (response) => (await response).text();
const via = (status, to) => up(`/redirect/${status}?to=${encodeURIComponent(to)}`);
const follow = { redirect: 'follow' };

/** The upstream server under an origin that the policy does not grant. */
const denied = () => env.UPSTREAM_TLS.replace('https:', 'http:');
const why = (error) => `${error.name} ${(error.cause ?? error).code}`;

export const calls = {
  cookies: async (f) => (await f(up('/cookies'))).headers.getSetCookie().length,
  moved: async (f) => (await f(up('/moved'))).status,
  follow: async (f) => (await f(up('/moved'), follow)).status,
  url: async (f) => new URL((await f(up('/plain'))).url).pathname,
  deflate: (f) => Promise.all(['zlib', 'raw', 'empty'].map((form) => text(f(up(`/deflate/${form}`))))),
  gzip: (f) => text(f(up('/gzip'), { headers: { 'accept-encoding': 'gzip' } })),
  big: async (f) => (await text(f(up('/big')))).length,
  'send-big': (f) => text(f(up('/count'), post(new Uint8Array(3_000_000)))),
  'send-connection': (f) => text(f(up('/plain'), { headers: { connection: 'close' } })),
  async 'send-form'(f) {
    const response = await f(up('/echo'), post(formOf({ f: new File(['tea'], 'a.txt') })));
    return (await response.formData()).get('f').text();
  },
  async clone(f) {
    const response = await f(up('/plain'));
    return (await response.clone().text()) + (await response.text());
  },
  signal: (f) => f(up('/slow'), { signal: AbortSignal.timeout(200) }).then(text, () => 'aborted'),
  'signal-reasons': (f) =>
    outcomes(
      () => f(up('/plain'), { signal: AbortSignal.abort() }),
      () => f(new Request(up('/slow'), { signal: AbortSignal.timeout(20) })),
      () => text(f(up('/stall'), { signal: AbortSignal.timeout(200) })),
    ),
  async fields(f) {
    const { url, redirected, statusText, ok, type, headers } = await f(via(301, '/repeated#a'), follow);
    return [url === up('/repeated'), redirected, statusText, ok, type, headers.get('x-tea')];
  },
  'redirect-methods': (f) => Promise.all([301, 302, 303, 307, 308].map((status) => text(f(via(status, '/method'), post('a', follow))))),
  'redirect-body': (f) => Promise.all([303, 307].map((status) => text(f(via(status, '/count'), post(new Blob(['tea']), follow))))),
  'redirect-errors': (f) => outcomes(() => f(up('/loop'), follow), () => f(up('/moved'), { redirect: 'error' }), () => f(via(302, 'data:,a'), follow)),
  'redirect-credentials': (f) =>
    Promise.all(['', env.UPSTREAM_TLS].map((origin) => text(f(via(302, `${origin}/header/authorization`), { ...follow, headers: { authorization: 'a' } })))),
  'denied-redirect': (f) => f(via(302, denied()), follow).catch(why),
  'denied-form': (f) => f(denied(), post(formOf({ f: new File([new Uint8Array(3_000_000)], 'a') }))).catch(why),
  lengths: (f) => Promise.all([{}, post(), post('ü'), post(new Blob(['tea']))].map((init) => text(f(up('/header/content-length'), init)))),
  framing: (f) => Promise.all(['GET', 'DELETE', 'OPTIONS', 'PUT'].map((method) => text(f(up('/framing'), { method })))),
  defaults: (f) => Promise.all(['/agent', '/header/accept', '/gzip'].map((path) => text(f(up(path))))),
  'no-body': async (f) => [(await f(up('/empty'))).body, (await f(up('/gzip'), { method: 'HEAD' })).body],
  'send-stream': (f) => text(f(up('/echo'), post(streamOf(bytes('t'), bytes(''), bytes('ea'))))),
  'send-broken': (f) => f(up('/count'), post(new ReadableStream({ pull: () => Promise.reject(new Error()) }))).catch(() => 'failed'),
  iterate: async (f) => (await collect((await f(up('/gzip'))).body.pipeThrough(new TextDecoderStream()))).join(''),
  concurrent: (f) => Promise.all([text(f(up('/held'))), text(f(up('/release')))]),
  async unread(f) {
    let ok = 0;
    for (let n = 0; n < 300; n++) ok += (await f(up('/plain'))).ok;
    return ok;
  },
  abandoned: async (f) => (await f(up('/big'))).status,
  data: (f) => Promise.all(['data:,gr%C3%BCn', 'data:text/plain;base64,dGVh'].map((url) => text(f(url)))),
};
