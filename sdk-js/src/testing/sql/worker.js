// The thread of sqlite.js. It builds a database for each job, and runs the job's query there.

import { Buffer } from 'node:buffer';
import { workerData } from 'node:worker_threads';
import { loadDriver } from './drivers.js';
import { refusal } from './program.js';
import { indexed, withSearchTerms, withoutSeparators } from './search.js';

/** @import { Database } from './drivers.js' */
/** @import { Job, Outcome } from './sqlite.js' */

const MAX_BYTES = 4 << 20;

/** @param {any} cell */
const sizeOf = (cell) => (typeof cell === 'string' ? Buffer.byteLength(cell) : (cell?.length ?? 8));

/** @param {unknown} x */
const asText = (x) => (x instanceof Uint8Array ? Buffer.from(x) : x)?.toString();

/** @type {(database: Database, job: Job) => Outcome} */
function query(database, { maxRows, ...job }) {
  const [statement, parameters] = withSearchTerms(job.statement, job.parameters);
  try {
    const { columns, run } = database.prepare(statement);
    const error = refusal(statement, Array.from(database.prepare(`EXPLAIN ${statement}`).run(parameters)), parameters);
    if (error) return { error };
    const rows = [];
    let bytes = 0;
    for (const row of maxRows > 0 ? run(parameters) : []) {
      const cells = row.map(withoutSeparators);
      for (const cell of cells) bytes += sizeOf(cell);
      if (rows.push(cells) > maxRows || bytes > MAX_BYTES) return { error: `a result has at most ${maxRows} rows and 4 MiB; add a LIMIT` };
    }
    return { columns, rows };
  } catch (error) {
    const message = /** @type {Error} */ (error).message.replace(/^SQLITE_\w+: sqlite3 result code \d+: /, '');
    return { error: message.includes('readonly') ? 'a query must be a SELECT; to change a row, write the value that it comes from' : message };
  }
}

/** @type {Promise<() => Database> | undefined} */
let driver;

/** @param {Job} job */
async function answer(job) {
  const database = (await (driver ??= loadDriver()))();
  try {
    database.define('_indexed', indexed);
    // SQLite's own functions convert only ASCII.
    database.define('lower', (x) => asText(x)?.toLowerCase() ?? null);
    database.define('upper', (x) => asText(x)?.toUpperCase() ?? null);
    for (const { statement, runs } of [...job.steps, { statement: 'PRAGMA query_only = ON', runs: [[]] }]) {
      const { run } = database.prepare(statement);
      for (const parameters of runs) Array.from(run(parameters));
    }
    database.limitLength?.(MAX_BYTES);
    return query(database, job);
  } finally {
    database.close();
  }
}

const { port, answered } = workerData;
port.on('message', async (/** @type {Job} */ job) => {
  port.postMessage(await answer(job).catch((error) => ({ failure: error.message })));
  Atomics.store(answered, 0, 1);
  Atomics.notify(answered, 0);
});
