// What the SDK calls in tests, in place of ../host.js.

import * as memory from '../memory.js';
import { blobs as allBlobs } from './blobs.js';
import { claims as allClaims } from './claims.js';
import { expiring as allExpiring } from './expiring.js';
import { guarded } from './grants.js';
import { lock, once } from './locks.js';

export { environment, info, lastId, passwords, send, stdin, variables } from '../memory.js';
export { jobs } from './jobs.js';
export { sql } from './sql/query.js';

export const blobs = guarded('blobs', allBlobs);
export const changes = guarded('changes', memory.changes);
export const claims = guarded('claims', allClaims);
export const cluster = guarded('cluster', memory.cluster);
export const counters = guarded('counters', memory.counters);
export const docs = guarded('docs', memory.docs);
export const expiring = guarded('expiring', allExpiring);
export const lists = guarded('lists', memory.lists);
export const live = guarded('live', memory.live);
export const local = guarded('local', memory.local);
export const maps = guarded('maps', memory.maps);
export const messaging = guarded('messaging', memory.messaging);
export const pnCounters = guarded('pn-counters', memory.pnCounters);
export const registers = guarded('registers', memory.registers);
export const sets = guarded('sets', memory.sets);
export const timers = guarded('timers', memory.timers);
export const turn = { ...memory.turn, lock, once };
