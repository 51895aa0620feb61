// Web APIs without I/O. Each function gives the same result on Node.js.

import { bytes, collect, formOf, outcomes, post, sleep, streamOf } from './support.js';

const URL_A = 'http://a.example/';
const text = (body) => new Response(body).text();

export const messages = {
  'headers-order': () => [...new Headers([['B', ' 1\t'], ['a', ''], ['b', 2], ['Set-Cookie', 'x'], ['set-cookie', 'y'], ['host', 'ü']])],
  'headers-invalid': () => outcomes(...[{ 'a b': 1 }, { a: '1\r\nb: 2' }, { a: '€' }, [['a']], null].map((init) => () => new Headers(init))),
  'headers-copy'() {
    const first = new Headers(new Map([['a', '1']]));
    const second = new Headers(first);
    second.append('a', '2');
    return [first.get('A'), second.get('a'), second.get('b'), [...second.keys()], [...second.values()]];
  },
  'body-types': () =>
    ['a', bytes('a'), new URLSearchParams('a=1'), new Blob([], { type: 'a/b' }), null].map((body) => new Response(body).headers.get('content-type')),
  'body-kinds': () =>
    Promise.all([0, {}, 'a\ud800', bytes('a\0b'), new DataView(bytes('abc').buffer, 1), bytes('a').buffer, null, '\ufeffa'].map(text)),
  'body-generator': () => text((async function* () { yield bytes('tea'); })()),
  async 'body-copied'() {
    const given = bytes('tea');
    const response = new Response(given);
    given.fill(0);
    new Uint8Array(await response.clone().arrayBuffer()).fill(0);
    return response.text();
  },
  'body-used'() {
    const it = new Response('tea');
    return outcomes(() => it.body.locked, () => it.bodyUsed, () => it.text(), () => it.bodyUsed, () => it.text(), () => it.clone());
  },
  'body-locked'() {
    const it = new Response(streamOf(bytes('a'), bytes('b')));
    const reader = it.body.getReader();
    const readOne = () => reader.read().then(() => reader.releaseLock());
    return outcomes(() => it.bodyUsed, () => it.text(), readOne, () => it.bodyUsed, () => it.text(), () => new Response(it.body));
  },
  'body-errors': () =>
    outcomes(
      () => text(streamOf('text')),
      () => text(new ReadableStream({ pull: (controller) => controller.error(new RangeError()) })),
      () => new Response('').json(),
      () => new Response('a').formData(),
    ),
  async 'clone-stream'() {
    const it = new Response(streamOf(Uint8Array.of(0xc3), Uint8Array.of(0xbc)), { status: 201, statusText: 'Made' });
    const copy = it.clone();
    return [await it.clone().text(), await it.text(), await copy.text(), copy.status, copy.statusText];
  },
  'response-invalid': () =>
    outcomes(() => new Response('', { status: 99 }), () => new Response('', { status: 204 }), () => Response.json(), () => Response.redirect(URL_A, 200)),
  'response-static': () => [Response.error().type, [...Response.json(1).headers], [...Response.json(1, { headers: { 'content-type': 'a/b' } }).headers]],
  'request-invalid': () =>
    outcomes(...[['/a'], ['http://u:p@a.example'], [URL_A, { body: 'a' }], [URL_A, { method: 'TRACE' }], [URL_A, { redirect: 'no' }]].map((args) => () => new Request(...args))),
  async 'request-copy'() {
    const first = new Request(URL_A, { method: 'put', body: 'tea', redirect: 'manual' });
    const copy = new Request(`${URL_A}b c`, new Request(first, { headers: { a: '1' } }));
    return [first.bodyUsed, copy.url, copy.method, copy.redirect, copy.cache, copy.signal.aborted, [...copy.headers], await copy.text()];
  },
  subclass: () => new (class extends Response { shout = async () => (await this.text()).toUpperCase(); })('tea').shout(),
  async form() {
    const form = formOf({ 'a"b': 'x\ny', file: new File([Uint8Array.of(255, 0)], 'ü.bin'), blob: new Blob(['b'], { type: 'a/b' }) });
    const read = await new Request(URL_A, post(form)).clone().formData();
    return [...read].map(([name, value]) => [name, value.name ?? value, value.size, value.type]);
  },
  async blob() {
    const blob = await new Response('grün').blob();
    return [blob.type, blob.size, await blob.slice(-1).text(), (await text(new Blob(['x'.repeat(200_000)]).stream())).length];
  },
  'blob-parts': async () => [await new Blob([bytes('abc').subarray(1), new DataView(bytes('de').buffer, 1), bytes('f').buffer, 1, 'ü\0', Uint16Array.of(0x6867)]).text()],
  tags: () => [new Headers(), new Response(), new FormData(), new URLSearchParams()].map((it) => `${it[Symbol.toStringTag]} ${it.constructor.name}`),
};

export const streams = {
  'text-streams': () => collect(streamOf('a\ud83c', '\udf75', '\ud83c').pipeThrough(new TextEncoderStream()).pipeThrough(new TextDecoderStream())),
  'text-fatal': () => outcomes(() => collect(streamOf(Uint8Array.of(0xc3)).pipeThrough(new TextDecoderStream('utf-8', { fatal: true })))),
  from: () => collect(ReadableStream.from([1, Promise.resolve(2)])),
  async 'break-cancels'() {
    const [cancelled, kept] = [streamOf(1, 2), streamOf(1, 2)];
    for await (const _ of cancelled) break;
    for await (const _ of kept.values({ preventCancel: true })) break;
    return [await collect(cancelled), await collect(kept)];
  },
  compression: () =>
    outcomes(...['gzip', 'deflate', 'deflate-raw'].map((format) => async () => {
      const packed = new Blob(['tea'.repeat(50_000)]).stream().pipeThrough(new CompressionStream(format));
      return (await text(packed.pipeThrough(new DecompressionStream(format)))).length;
    })),
  'empty-gzip': async () => [await text(streamOf().pipeThrough(new DecompressionStream('gzip')))],
  'bad-gzip': () => text(streamOf(bytes('no gzip')).pipeThrough(new DecompressionStream('gzip'))).catch(() => 'failed'),
  'byte-stream': () => text(new ReadableStream({ type: 'bytes', pull: (controller) => (controller.enqueue(bytes('tea')), controller.close()) })),
  async 'pipe-to'() {
    const seen = [];
    await streamOf(1, 2).pipeTo(new WritableStream({ write: (n) => sleep(1).then(() => seen.push(n)), close: () => seen.push('closed') }));
    return seen;
  },
  'pipe-signal': () => outcomes(() => new ReadableStream().pipeTo(new WritableStream(), { signal: AbortSignal.timeout(1) })),
  'pipe-error': () => outcomes(() => collect(new ReadableStream({ pull: () => Promise.reject(new RangeError()) }).pipeThrough(new TransformStream()))),
  'pipe-cancel': () => new Promise((cancel) => new ReadableStream({ cancel }).pipeThrough(new TransformStream()).cancel('enough')),
  'pipe-terminate': () => collect(streamOf(1, 2, 3).pipeThrough(new TransformStream({ transform: (n, out) => (n > 1 ? out.terminate() : out.enqueue(n)) }))),
  'release-pending'() {
    const reader = new ReadableStream().getReader();
    const read = reader.read();
    return outcomes(() => reader.releaseLock(), () => read);
  },
};

export const others = {
  async timers() {
    const seen = [];
    setTimeout((it) => (seen.push(it), queueMicrotask(() => seen.push('job'))), 1, 'first');
    clearTimeout(setTimeout(() => seen.push('cleared'), 1));
    setTimeout(() => seen.push('second'), 1);
    await new Promise((resolve) => {
      const interval = setInterval(() => seen.push('tick') === 5 && resolve(clearInterval(interval)), 2);
    });
    await sleep(5);
    return seen;
  },
  abort() {
    const controller = new AbortController();
    const [seen, any] = [[], AbortSignal.any([controller.signal])];
    controller.signal.onabort = (event) => seen.push(event.type);
    any.addEventListener('abort', (event) => seen.push(event.target.reason.name), { once: true });
    controller.abort();
    controller.abort('again');
    return outcomes(() => seen, () => any.throwIfAborted(), () => AbortSignal.abort().reason.name, () => AbortSignal.any([AbortSignal.abort(1)]).reason);
  },
  events() {
    const [target, controller, seen] = [new EventTarget(), new AbortController(), []];
    target.addEventListener('a', (event) => seen.push(event.detail), { signal: controller.signal });
    target.dispatchEvent(new CustomEvent('a', { detail: 1 }));
    controller.abort();
    target.dispatchEvent(new CustomEvent('a', { detail: 2 }));
    return seen;
  },
  url: () => [URL.canParse('/a'), URL.canParse('/a', URL_A), new URL('../ü?a b#c', 'http://bücher.example:80/x/').href],
  'search-params'() {
    const url = new URL(`${URL_A}?a=1&a=2&b=%ff+%`);
    url.searchParams.delete('a', '1');
    return [url.search, url.searchParams.has('a', '3'), `${new URLSearchParams({ 'ü': '~ *' })}`, `${new URLSearchParams(formOf({ a: 1 }))}`];
  },
  base64: () => outcomes(() => btoa('ü\0'), () => atob(' /AA'), () => btoa('€'), () => atob('*')),
  'structured-clone': () => outcomes(() => structuredClone(new Map([[1, new Date(0)]])).get(1), () => structuredClone(() => {})),
};
