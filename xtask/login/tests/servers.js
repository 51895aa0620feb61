// The servers around an app, on loopback: a round-robin proxy, an OpenID provider and a mail service.

import { once } from 'node:events';
import { createServer, request as forward } from 'node:http';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import { json, text } from 'node:stream/consumers';
import { after } from 'node:test';
import { exportJWK, generateKeyPair } from 'jose';
import Provider from 'oidc-provider';

const servers = [];
after(() => servers.forEach((server) => server.close().closeAllConnections()));

/** Returns the server's origin. */
export async function serve(handler, upgrade) {
  const server = createServer(handler);
  if (upgrade) server.on('upgrade', upgrade);
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${server.address().port}`;
}

/** Sends each request to the next of `urls`. `used` gets the number of the node for each request below /api. */
export function roundRobin(urls, used) {
  let count = 0;
  return serve((request, response) => {
    const number = count++ % urls.length;
    if (request.url.startsWith('/api')) used.add(number);
    // Each request comes from another address, so that the rate limits do not depend on the speed of the test.
    const headers = { ...request.headers, 'x-forwarded-for': `10.0.${count >> 8}.${count & 255}` };
    const outgoing = forward(urls[number] + request.url, { method: request.method, headers }, (reply) => {
      reply.pipe(response.writeHead(reply.statusCode, reply.headers));
    });
    response.on('close', () => outgoing.destroy());
    request.pipe(outgoing.on('error', () => response.destroy()));
  }, (request, socket) => {
    const node = connect(new URL(urls[count++ % urls.length]).port, '127.0.0.1');
    const headers = Object.entries(request.headers).map(([name, value]) => `${name}: ${value}\r\n`);
    node.write(`GET ${request.url} HTTP/1.1\r\n${headers.join('')}\r\n`);
    pipeline(socket, node, socket, () => {});
  });
}

/** The package oidc-provider, with a page on which anybody can sign in by name. */
export async function openIdProvider(client) {
  const key = await exportJWK((await generateKeyPair('RS256', { extractable: true })).privateKey);
  const state = { isDown: false };
  state.issuer = await serve(async (request, response) => {
    if (state.isDown) return response.writeHead(503).end();
    if (!request.url.startsWith('/interaction/')) return provider.callback()(request, response);
    if (request.method === 'GET') {
      return response.writeHead(200, { 'content-type': 'text/html' }).end('<form method="post"><input name="login"><button>Continue</button></form>');
    }
    const accountId = new URLSearchParams(await text(request)).get('login');
    const grant = new provider.Grant({ accountId, clientId: client.client_id });
    grant.addOIDCScope('openid email profile');
    return provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
  });
  const provider = new Provider(state.issuer, {
    clients: [{ ...client, token_endpoint_auth_method: 'client_secret_post' }],
    jwks: { keys: [key] },
    cookies: { keys: ['only for tests'] },
    claims: { email: ['email', 'email_verified'], profile: ['name'] },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, name: sub, email: `${sub}@example.org`, email_verified: true }) }),
    ttl: { AccessToken: 3600, Grant: 3600, IdToken: 3600, Interaction: 3600, Session: 3600 },
    // The package's own pages load fonts from the internet.
    features: { devInteractions: { enabled: false }, rpInitiatedLogout: { enabled: false } },
    renderError: (context, error) => void (context.body = error),
  });
  return state;
}

/** Refuses the first attempt of each message, and keeps one message for each idempotency key. */
export async function mailService() {
  const [tried, messages] = [new Set(), new Map()];
  const url = await serve(async (request, response) => {
    const [key, message] = [request.headers['idempotency-key'], await json(request)];
    if (tried.has(key)) messages.set(key, message);
    response.writeHead(tried.has(key) ? 200 : 503).end();
    tried.add(key);
  });
  return { url, messages: () => [...messages.values()] };
}
