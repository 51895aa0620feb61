// Builds Hono's routers before the snapshot. Hono does that on the first request, so every fresh instance would repeat it.
//
// This file runs before the module and records the routes that it adds. So it does not matter how the app is exported.

import { Hono } from 'numax-hono';
import { kept, warmUp as warmUpWeb } from './warm-up.js';

/** @type {Map<any, [string, string, unknown][]>} */
const routesByRouter = new Map();

const prototype = Object.getPrototypeOf(new Hono().router);
const { add } = prototype;

/** @param {[string, string, unknown]} route */
prototype.add = function (...route) {
  add.apply(this, route);
  if (!routesByRouter.has(this)) routesByRouter.set(this, []);
  routesByRouter.get(this)?.push(route);
};

/**
 * A built router takes no more routes. So a copy is built, and used unless the module adds a route later.
 * @type {(router: any, routes: [string, string, unknown][]) => void}
 */
function prebuild(router, routes) {
  const copy = new Hono().router;
  for (const route of routes) copy.add(...route);
  for (const method of new Set(routes.map(([name]) => name))) copy.match(method, '/no such path');
  router.match = copy.match.bind(copy);
  Object.defineProperty(router, 'activeRouter', { value: copy.activeRouter, configurable: true });
  /** @param {unknown[]} route */
  router.add = (...route) => {
    for (const name of ['add', 'match', 'activeRouter']) delete router[name];
    router.add(...route);
  };
}

/** Sends a request through an app of its own. */
async function dispatchSample() {
  /** @type {(context: any, next: () => Promise<void>) => Promise<void>} */
  const middleware = async (context, next) => {
    await next();
    context.header('a', context.req.header('content-type'));
  };
  /** @param {any} context */
  const handler = async (context) => {
    const { req } = context;
    kept.push(context);
    return context.json([req.param('name'), req.query('by'), req.query('other'), await req.json()]);
  };
  const app = new Hono().post('/:name', middleware, handler);
  kept.push(await app.fetch(new Request('http://localhost/a?by=1', { method: 'POST', body: '{}' })));
}

export async function warmUp() {
  prototype.add = add;
  for (const [router, routes] of routesByRouter) if (!Object.hasOwn(router, 'match')) prebuild(router, routes);
  routesByRouter.clear();
  await dispatchSample();
  await warmUpWeb();
}
