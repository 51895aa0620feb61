// What modules import. Its documentation stands in index.d.ts.

export { blob, blobs } from './blobs.js';
export { claims } from './claims.js';
export { args, stdin } from './command.js';
export { database } from './database.js';
export { SqliteError } from './database/execute.js';
export { HttpError, NumaxError } from './errors.js';
export { expiring } from './expiring.js';
export { counter, counters, doc, docs, list, lists, local, map, maps } from './families.js';
export { pnCounter, pnCounters, register, registers, set, sets } from './families.js';
export { id } from './id.js';
export { queue } from './jobs.js';
export { watch } from './on/change.js';
export { subscribe } from './on/message.js';
export { onPeer } from './on/peer.js';
export { cron, every } from './on/tick.js';
export { env, fetch, follow, info, inTurns, live, passwords, peers, publish, turn } from './others.js';
export { sql } from './sql.js';
export { json } from './values.js';
