// The worker thread that owns the process of `numax test-host`. It passes lines on while the test's thread is blocked.

import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { workerData } from 'node:worker_threads';

/** @typedef {{ line?: string, failure?: string }} Message The first one is empty if the program has started. */

/** @type {{ program: string, port: import('node:worker_threads').MessagePort, posted: Int32Array }} */
const { program, port, posted } = workerData;

/** @param {Message} message */
function post(message) {
  port.postMessage(message);
  Atomics.add(posted, 0, 1);
  Atomics.notify(posted, 0);
}

/** @param {NodeJS.ErrnoException} error */
function postError({ code, message }) {
  post({ failure: `test nodes need the numax program, and cannot run ${JSON.stringify(program)} (${code ?? message})` });
}

process.on('uncaughtException', postError);

// The child ends with its standard input, which closes however this process ends.
const child = spawn(program, ['test-host'], { stdio: ['pipe', 'pipe', 'inherit'] });
child.on('error', postError);
child.on('spawn', () => {
  post({});
  child.on('close', () => post({ failure: `\`${program} test-host\` has ended. If that numax is older than this SDK, update it` }));
  child.stdin.on('error', () => {}); // `close` reports it.
  createInterface({ input: child.stdout }).on('line', (line) => post({ line }));
  port.on('message', (line) => child.stdin.write(`${line}\n`));
});
