// Uses of headers and bodies that must give the same results with the SDK's classes as with those of Node.js.

/** The value of `f`, or the name of its error. @param {() => unknown} f */
async function outcome(f) {
  try {
    return await f();
  } catch (error) {
    return /** @type {Error} */ (error).name;
  }
}

/** @param {Pick<typeof globalThis, 'Headers' | 'Response'>} classes */
export function messageCases({ Headers, Response }) {
  /** @param {ReadableStream} stream */
  const text = (stream) => new Response(stream).text();
  /** @param {Response} response */
  const body = (response) => /** @type {ReadableStream} */ (response.body);

  /** @type {Record<string, (stream: ReadableStream) => unknown>} */
  const uses = {
    nothing: (stream) => [stream instanceof ReadableStream, Object.getPrototypeOf(stream) === ReadableStream.prototype, Object.keys(stream)],
    lock: (stream) => void stream.getReader(),
    release: (stream) => stream.getReader().releaseLock(),
    read: async (stream) => [...(await stream.getReader().read()).value],
    'construct a reader': (stream) => new ReadableStreamDefaultReader(stream).constructor === ReadableStreamDefaultReader,
    cancel: (stream) => stream.cancel(),
    tee: (stream) => Promise.all(stream.tee().map(text)),
    pipeTo: (stream) => stream.pipeTo(new WritableStream()),
    pipeThrough: (stream) => text(stream.pipeThrough(new TransformStream())),
    'pipe into': (readable) => new ReadableStream().pipeThrough({ readable, writable: new WritableStream() }) === readable,
    iterate: async (stream) => [...(await stream.values().next()).value],
    'pass on': text,
  };

  /** @type {Record<string, () => unknown>} */
  const cases = {
    'repeated headers'() {
      const headers = new Headers([['b', '1'], ['Set-Cookie', 'y'], ['a', ' ü '], ['B', '2'], ['set-cookie', 'x'], ['c', '1'], ['c', '2']]);
      const copy = new Headers(headers);
      copy.set('b', '3');
      copy.delete('c');
      return [[...headers], [...copy.keys()], [...copy.values()], copy.getSetCookie(), copy.has('C'), copy.get('c')];
    },
    'changes during an iteration'() {
      const headers = new Headers({ a: '1', b: '2', c: '3' });
      const seen = [];
      for (const pair of headers) {
        seen.push(pair);
        headers.delete('b');
        headers.set('d', '4');
      }
      headers.forEach((value, name) => {
        seen.push(name + value);
        headers.delete(name);
      });
      return seen;
    },
    'many names'() {
      const headers = new Headers(Object.fromEntries(Array.from({ length: 300 }, (_, i) => [`X-${i}`, `${i}`])));
      return Promise.all([headers.get('x-299'), outcome(() => headers.get('X 1'))]);
    },
  };
  for (const [name, use] of Object.entries(uses)) {
    cases[`body: ${name}`] = async () => {
      const response = new Response('tea');
      return [await use(body(response)), body(response).locked, response.bodyUsed, await outcome(() => response.text())];
    };
    cases[`used body: ${name}`] = async () => {
      const response = new Response('tea');
      const stream = body(response);
      await response.text();
      return [stream.locked, await outcome(() => use(stream)), response.bodyUsed];
    };
  }
  return cases;
}
