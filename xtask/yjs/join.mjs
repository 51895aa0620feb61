// Measures joining a 20 MB document after one new edit: `node join.mjs NUMAX DATASTORE ADDRESS ROUNDS`.
// Prints one line of numbers for each figure of bench/src/live/join.rs.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { on, once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';

const require = createRequire(import.meta.url);
const [Y, WebSocket, encoding, decoding] = ['yjs', 'ws', 'lib0/encoding', 'lib0/decoding'].map((name) => require(name));
const [numax, datastore, address, rounds] = process.argv.slice(2);
const [REQUEST, RESPONSE, UPDATE] = [0, 1, 2];
const PARAGRAPHS = 73_000;
/** Joins in one round. The kernel counts CPU time in steps of 10 ms. */
const JOINS = 5;

/** Formatted paragraphs as TipTap stores them, by 73 authors. */
function build() {
  const doc = new Y.Doc();
  for (let written = 0; written < PARAGRAPHS; written += 1000) {
    doc.clientID = 2 ** 31 + written;
    const paragraphs = Array.from({ length: 1000 }, () => {
      const [paragraph, text] = [new Y.XmlElement('paragraph'), new Y.XmlText()];
      text.applyDelta([{ insert: 'word '.repeat(18) }, { insert: 'strong', attributes: { bold: {} } }, { insert: ' word'.repeat(17) }]);
      paragraph.insert(0, [text]);
      return paragraph;
    });
    doc.getXmlFragment('default').insert(0, paragraphs);
  }
  return doc;
}

/**
 * Connects, sends an update if there is one, and returns what a client with this state vector lacks.
 * @param {string} name @param {Uint8Array} vector @param {Uint8Array} [update]
 * @returns {Promise<Uint8Array>}
 */
async function sync(name, vector, update) {
  const socket = new WebSocket(`ws://${address}/${name}`);
  await once(socket, 'open');
  socket.on('close', (/** @type {number} */ code, /** @type {string} */ reason) => assert.ok(!reason, `${code} ${reason}`));
  for (const [type, payload] of [...(update ? [[UPDATE, update]] : []), [REQUEST, vector]]) {
    const message = encoding.createEncoder();
    encoding.writeUint8(message, 0);
    encoding.writeUint8(message, type);
    encoding.writeVarUint8Array(message, payload);
    socket.send(encoding.toUint8Array(message));
  }
  for await (const [message] of on(socket, 'message')) {
    if (message[0] !== 0 || message[1] !== RESPONSE) continue;
    socket.removeAllListeners('close').close();
    return decoding.readVarUint8Array(decoding.createDecoder(message.subarray(2)));
  }
  throw new Error('the node did not respond');
}

const NOTHING = Uint8Array.of(0);

async function start() {
  const child = spawn(numax, ['run', '--yjs', '--data', datastore, '--http', address], { stdio: 'ignore' });
  process.on('exit', () => child.kill());
  while (!(await sync('empty', NOTHING).catch(() => sleep(100)))) assert.equal(child.exitCode, null, 'the node did not start');
  return child;
}

const doc = build();
const whole = Y.encodeStateAsUpdate(doc);
const importer = await start();
await sync('large', Y.encodeStateVector(doc), whole);
importer.kill();
await once(importer, 'exit');

// A new process, so that its memory includes loading the document.
const { pid } = await start();
const peakMb = () => Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024e-6;
const cpuMs = () => readFileSync(`/proc/${pid}/stat`, 'utf8').split(' ').slice(13, 15).reduce((sum, ticks) => sum + 10 * Number(ticks), 0);
writeFileSync(`/proc/${pid}/clear_refs`, '5');
const [idleMb, idleMs] = [peakMb(), cpuMs()];
let joined = await sync('large', NOTHING);
const [coldMb, coldMs] = [peakMb() - idleMb, cpuMs() - idleMs];

async function editAndJoin() {
  const before = Y.encodeStateVector(doc);
  doc.getXmlFragment('default').get(0).get(0).insert(0, 'x');
  const update = Y.encodeStateAsUpdate(doc, before);
  await sync('large', Y.encodeStateVector(doc), update);
  joined = await sync('large', NOTHING);
  return update;
}

const edit = await editAndJoin();
const ours = [];
const theirs = [];
for (let round = 0; round < Number(rounds); round++) {
  const startMs = cpuMs();
  for (let join = 0; join < JOINS; join++) await editAndJoin();
  ours.push((cpuMs() - startMs) / JOINS);
  const usage = process.cpuUsage();
  Y.mergeUpdates([whole, edit]);
  const { user, system } = process.cpuUsage(usage);
  theirs.push((user + system) / 1000);
}
assert.deepEqual(Y.decodeStateVector(Y.encodeStateVectorFromUpdate(joined)), Y.decodeStateVector(Y.encodeStateVector(doc)));
console.log([ours, theirs, [coldMs], [coldMb], [peakMb() - idleMb], [whole.length / 1e6]].map((runs) => runs.join(' ')).join('\n'));
process.exit(0);
