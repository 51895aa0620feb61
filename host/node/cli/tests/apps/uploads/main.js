// Responds with the entries of a posted form: a line about each, then its content.

/** The ways a form can take before it is listed. */
const routes = {
  '/direct': (request) => request.formData(),
  '/response': async (request) => new Response(await request.arrayBuffer(), { headers: request.headers }).formData(),
  '/encoded-response': async (request) => new Response(await request.formData()).formData(),
  '/encoded-request': async (request) => new Request(request.url, { method: 'POST', body: await request.formData() }).formData(),
};

export default {
  async fetch(request) {
    try {
      const form = await routes[new URL(request.url).pathname](request);
      const line = (name, value) => (typeof value === 'string' ? `${name}\n` : `${name} ${value.name} ${value.type}\n`);
      return new Response(new Blob([...form].flatMap(([name, value]) => [line(name, value), value])));
    } catch (error) {
      return new Response(String(error), { status: 400 });
    }
  },
};
