import { fetch } from '@numax/sdk';

const routes = {
  '/types': () => [typeof Buffer, typeof process, typeof setImmediate, typeof WebAssembly, typeof performance.mark, typeof URL],
  '/host': (request) => request.headers.get('host'),
  async '/redirects'(request) {
    const url = await request.text();
    const responses = await Promise.all([fetch(url), fetch(new Request(url)), fetch(url, { redirect: 'follow' })]);
    return responses.map(({ status }) => status);
  },
};

export default { fetch: async (request) => Response.json(await routes[new URL(request.url).pathname](request)) };
