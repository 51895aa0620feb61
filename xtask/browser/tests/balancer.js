// A round-robin proxy in front of the nodes. A test can make it fail in the ways that networks and proxies do.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, request as httpRequest } from 'node:http';
import { connect } from 'node:net';

/** The proxy serves these even when it is down, as a service worker would. */
const FILES = {
  '/blank': ['text/html', '<!doctype html><link rel="icon" href="data:,">'],
  '/client.js': ['text/javascript', readFileSync(new URL('../../../sdk-js/client/dist/client.js', import.meta.url))],
};

export class Balancer {
  /** The requests that were passed to a node, except GET and HEAD, as `{ path, key, cookie }`. */
  writes = [];
  /** Gets each request first. If it returns true, it has responded. */
  intercept = () => false;
  /** How many of the next responses to writes are lost. */
  responsesToLose = 0;
  /** Whether what the nodes send on WebSockets is lost. */
  isSilent = false;
  #isDown = false;
  #ports;
  #turn = 0;
  #feeds = new Set();

  async start(t, urls) {
    this.route(urls);
    const server = createServer({ noDelay: true }, (request, response) => this.#request(request, response));
    server.on('upgrade', (request, socket) => this.#upgrade(request, socket));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => {
      this.down();
      server.close().closeAllConnections();
    });
    this.url = `http://127.0.0.1:${server.address().port}`;
    return this;
  }

  /** Sends new requests and connections to these nodes. */
  route(urls) {
    this.#ports = urls.map((url) => Number(new URL(url).port));
    this.up();
  }

  dropFeeds() {
    for (const socket of this.#feeds) socket.destroy();
  }

  down() {
    this.#isDown = true;
    this.dropFeeds();
  }

  up() {
    this.#isDown = false;
  }

  #nextNode() {
    return { host: '127.0.0.1', port: this.#ports[this.#turn++ % this.#ports.length] };
  }

  #request(request, response) {
    const { method, url: path, headers } = request;
    if (FILES[path]) return void response.writeHead(200, { 'content-type': FILES[path][0] }).end(FILES[path][1]);
    if (this.#isDown) return void response.destroy();
    if (this.intercept(request, response)) return;
    const isWrite = !['GET', 'HEAD'].includes(method);
    if (isWrite) this.writes.push({ path, key: headers['idempotency-key'], cookie: headers.cookie });
    const badGateway = () => (response.headersSent ? response.destroy() : response.writeHead(502, { 'content-type': 'text/html' }).end('<h1>502</h1>'));
    const upstream = httpRequest({ ...this.#nextNode(), method, path, headers, agent: false }, (reply) => {
      reply.on('error', badGateway);
      if (isWrite && reply.statusCode < 300 && this.responsesToLose-- > 0) return void badGateway();
      reply.pipe(response.writeHead(reply.statusCode, reply.headers));
    });
    upstream.on('error', () => response.writableEnded || badGateway());
    response.on('close', () => upstream.destroy());
    request.pipe(upstream);
  }

  #upgrade(request, socket) {
    if (this.#isDown) return void socket.destroy();
    const upstream = connect({ ...this.#nextNode(), noDelay: true });
    const headers = Object.entries(request.headers).map(([name, value]) => `${name}: ${value}\r\n`);
    upstream.write(`GET ${request.url} HTTP/1.1\r\n${headers.join('')}\r\n`);
    socket.pipe(upstream);
    upstream.on('data', (chunk) => this.isSilent || socket.write(chunk));
    upstream.on('close', () => this.isSilent || socket.end());
    socket.on('close', () => {
      this.#feeds.delete(socket);
      upstream.destroy();
    });
    for (const side of [socket, upstream]) side.on('error', () => side.destroy());
    this.#feeds.add(socket);
  }
}
