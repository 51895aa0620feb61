// Decides who may edit which document. The node itself speaks y-websocket and hocuspocus, and stores the documents.

import { HttpError, doc, info, live } from '@numax/sdk';

/** The addresses of `numax dev --nodes 3`. */
const DEV_PORTS = ['8080', '8081', '8082'];

/**
 * The origins of all nodes, starting with this one.
 * @param {URL} url
 * @param {string} [setting] Origins, separated by commas.
 */
function nodes(url, setting) {
  const isDev = ['127.0.0.1', 'localhost'].includes(url.hostname) && DEV_PORTS.includes(url.port);
  const all = setting?.split(',') ?? (isDev ? DEV_PORTS.map((port) => `http://${url.hostname}:${port}`) : []);
  const own = Math.max(all.indexOf(url.origin), 0);
  return [...all.slice(own), ...all.slice(0, own)];
}

export default {
  /** @param {Request} request @param {{ NODES?: string }} env */
  fetch(request, env) {
    const url = new URL(request.url);
    const origins = nodes(url, env.NODES);
    if (url.pathname === '/status') return Response.json({ node: info.node(), nodes: origins });

    const name = url.pathname.match(/^\/doc\/([\w-]{1,64})$/)?.[1];
    if (!name) throw new HttpError(404, 'Not found. Documents are at /doc/NAME.');
    // With a login, check the session here, and pass the user's `name` to label their cursor.
    live.edit(doc(`editor:${name}`), { write: true });
    // After a failover, the page has the origin of another node.
    const page = request.headers.get('origin') ?? '';
    return new Response(null, { headers: origins.includes(page) ? { 'access-control-allow-origin': page } : {} });
  },
};
