// What the SDK calls in tests, in place of ../host.js. The functions of wit/ run in the test host.

import { env } from 'node:process';
import { currentCall } from '../parity.js';
import { NodeState, requestHere } from './node-state.js';

/**
 * An interface of wit/. Its functions have the names that the bindings of a component give them.
 * @param {string} name
 * @returns {Record<string, (...args: any[]) => any>}
 */
function remote(name) {
  /** @type {(method: string) => (...args: unknown[]) => unknown} */
  const bind = (method) => (...args) => requestHere('call', { name: `${name}.${method.replace(/[A-Z]/g, '-$&').toLowerCase()}`, args });
  // Code that inspects a value, such as `JSON.stringify`, must not find a function to call.
  return new Proxy({}, { get: (_, method) => (typeof method === 'string' && method !== 'toJSON' ? bind(method) : undefined) });
}

export const blobs = remote('blobs');
export const changes = remote('changes');
export const claims = remote('claims');
export const cluster = remote('cluster');
export const counters = remote('counters');
export const database = remote('database');
export const docs = remote('docs');
export const expiring = remote('expiring');
export const info = remote('info');
export const jobs = remote('jobs');
export const lists = remote('lists');
export const live = remote('live');
export const local = remote('local');
export const maps = remote('maps');
export const messaging = remote('messaging');
export const passwords = remote('passwords');
export const pnCounters = remote('pn-counters');
export const registers = remote('registers');
export const sets = remote('sets');
export const sql = remote('sql');
export const timers = remote('timers');
export const turn = remote('turn');

export const environment = { getArguments: () => [info.name(), ...NodeState.here.input.args] };

/** The settings. A handler sees those that the policy grants. */
export function variables() {
  const call = currentCall();
  const all = { ...((call?.node ?? NodeState.last)?.env ?? env) };
  if (!call || call.kind === 'test') return all;
  /** @type {string[]} */
  const granted = call.node.request('env', { node: call.node.number, names: Object.keys(all) });
  return Object.fromEntries(granted.map((name) => [name, all[name]]));
}

export const stdin = {
  getStdin: () => ({
    blockingRead() {
      const { input } = NodeState.here;
      const rest = input.stdin;
      if (rest.length === 0) throw Object.assign(new Error('closed'), { payload: { tag: 'closed' } });
      input.stdin = new Uint8Array();
      return rest;
    },
  }),
};

/** The test's own ids follow the real clock, so they are counted apart from those of a node. */
const lastIdOfTest = { time: 0, count: 0 };

export function lastId() {
  const call = currentCall();
  if (!call) return lastIdOfTest;
  if (call.kind !== 'test') requestHere('check', { grants: ['time', 'random'] });
  return call.node.lastId;
}
