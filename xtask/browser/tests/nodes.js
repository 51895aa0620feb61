// Runs the program named by the variable NUMAX in a temporary folder.

import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { Transform, pipeline } from 'node:stream';
import { after } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { eventually } from './wait.js';

assert.ok(process.env.NUMAX, 'set NUMAX to the path of the program, or run `cargo xtask test --others browser`');
export const NUMAX = resolve(process.env.NUMAX);
/** With an empty cache, the first start compiles a language's engine. */
const START_TIMEOUT = 900_000;

export const home = mkdtempSync(join(tmpdir(), 'numax-'));
const processes = [];

after(async () => {
  await Promise.all(processes.map((each) => each.kill()));
  rmSync(home, { recursive: true, maxRetries: 3 });
  // A provider that is destroyed while it reconnects can keep retrying, which would keep this process alive.
  setTimeout(() => process.exit(), 30_000).unref();
});

export async function numax(...args) {
  return (await promisify(execFile)(NUMAX, args, { cwd: home })).stdout.trim();
}

/** Copies an example as a fresh clone has it. */
export function copyExample(name) {
  const filter = (path) => !['.numax', 'dist', 'node_modules'].includes(basename(path));
  cpSync(new URL(`../../../examples/${name}`, import.meta.url), join(home, name), { recursive: true, filter });
  return join(home, name);
}

/** Wraps a test so that a failure prints the nodes' logs. */
export const withLogs = (body) => (t) => body(t).catch((error) => {
  for (const { args, log } of processes) console.error(`numax ${args.join(' ')}\n${log.slice(-2000)}`);
  throw error;
});

export class Process {
  constructor(args, program = NUMAX) {
    this.program = program;
    this.args = args;
    processes.push(this);
  }

  async start() {
    this.log = '';
    this.child = spawn(this.program, this.args, { cwd: home });
    this.exited = once(this.child, 'exit');
    for (const output of [this.child.stdout, this.child.stderr]) output.on('data', (text) => (this.log += text));
    await eventually(() => {
      const failed = (this.child.exitCode ?? this.child.signalCode) !== null || this.log.includes('✗');
      if (failed) throw Object.assign(new Error(this.log), { fatal: true });
      assert.match(this.log, this.args[0] === 'dev' ? /runs after/ : /listening on http|runs without modules/);
    }, START_TIMEOUT);
    return this;
  }

  /** Shuts it down in order. */
  async stop() {
    this.child.kill('SIGTERM');
    await this.exited;
  }

  async kill() {
    this.child.kill('SIGKILL');
    await this.exited;
  }
}

/** The variable FIRST_PORT keeps the tests within a range, on a machine that others use too. */
let nextPort = Number(process.env.FIRST_PORT ?? randomInt(10_000, 30_000));

/** Finds a port below the ephemeral range, so that no outgoing connection takes it while its node is down. */
export async function freePort() {
  for (;;) {
    const port = nextPort++;
    const server = createServer().listen(port, '127.0.0.1');
    try {
      await once(server, 'listening');
      await once(server.close(), 'close');
      return port;
    } catch (error) {
      if (error.code !== 'EADDRINUSE') throw error;
    }
  }
}

/** Starts `numax dev --nodes 3`. `press` sends a key to its terminal. */
export async function dev(project, ...flags) {
  const { log, child } = await new Process(['dev', project, '--nodes', '3', '--http', '127.0.0.1:0', ...flags]).start();
  const urls = log.match(/(?<= {2})http:\/\/[\d.:]+/g);
  assert.equal(urls.length, 3, log);
  const dashboards = log.match(/(?<=dashboard \d: )\S+/g);
  return { urls, dashboards, press: (key) => child.stdin.write(key) };
}

/** Three processes that reach each other through TCP proxies, which the test can block. */
export class Cluster {
  nodes = [];
  urls = [];
  #sockets = new Set();
  #healed = Promise.resolve();

  /** `flags` returns further flags for the node with the given name. */
  async start(project, flags = () => []) {
    this.module = basename(project);
    const component = (await numax('build', project)).split('\n').at(-1);
    return this.#launch((name) => ['run', component, '--env', `NODES=${this.urls}`, ...flags(name)]);
  }

  /** Starts the nodes without a module, for `numax deploy`. */
  async serve() {
    await this.#launch(() => ['serve']);
    for (const data of ['a', 'b', 'c']) await eventually(() => numax('modules', '--data', data));
  }

  async #launch(command) {
    const peers = [];
    while (this.urls.length < 3) this.urls.push(`http://127.0.0.1:${await freePort()}`);
    for (const [index, data] of ['a', 'b', 'c'].entries()) {
      const [http, port] = [new URL(this.urls[index]).host, await freePort()];
      const proxy = await this.#proxy(port);
      const network = ['--transport', 'tcp', '--listen', `127.0.0.1:${port}`, '--advertise', proxy, ...peers];
      this.nodes.push(await new Process([...command(data), '--data', data, '--http', http, ...network]).start());
      peers.push('--peer', proxy);
    }
    return this;
  }

  async #proxy(port) {
    const gate = () => new Transform({ transform: (chunk, _, done) => void this.#healed.then(() => done(null, chunk)) });
    const server = createServer({ noDelay: true }, (socket) => {
      this.#sockets.add(socket);
      pipeline(socket, gate(), connect({ host: '127.0.0.1', port, noDelay: true }), gate(), socket, () => this.#sockets.delete(socket));
    });
    await once(server.listen(0, '127.0.0.1').unref(), 'listening');
    return `127.0.0.1:${server.address().port}`;
  }

  /** Separates every node from the others while `work` runs. */
  async partitioned(work) {
    let heal;
    this.#healed = new Promise((resolve) => (heal = resolve));
    await work();
    // What was sent during the partition is lost.
    for (const socket of this.#sockets) socket.destroy();
    heal();
  }

  /** Reloads the module on all nodes each second, or as fast as they can, and calls `work` during each reload. */
  async reloading(work) {
    for (let round = 0; round < 4; round++) {
      const reloads = ['a', 'b', 'c'].map((data) => numax('reload', this.module, '--data', data));
      await Promise.all([...reloads, work(round), sleep(1000)]);
    }
  }
}
