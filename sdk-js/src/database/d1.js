// The database as a binding of Cloudflare's D1, for Drizzle.

import { toObjects } from '../cells.js';
import { NumaxError } from '../errors.js';
import { execute } from './execute.js';

/** @import { D1Outcome, Executed, SqlValue } from '../index.js' */

const SAVEPOINT = 'numax_batch';

/** @type {(executed: Executed, toRows: typeof toObjects) => D1Outcome} */
function outcome({ columns, rows, changes, lastId }, toRows) {
  return { success: true, results: toRows(columns, rows), meta: { changes, last_row_id: lastId ?? 0 } };
}

/**
 * Objects with one key for each column, in the order of the columns. Drizzle reads the rows of a batch by position, with
 * `Object.keys`, so a lost or moved key would put values into the wrong fields.
 * @type {(columns: string[], rows: SqlValue[][]) => Record<string, SqlValue>[]}
 */
function toOrderedObjects(columns, rows) {
  const keys = [...columns];
  for (let i = 0; i < keys.length; i++) {
    while (keys.lastIndexOf(keys[i]) !== keys.indexOf(keys[i])) keys[i] += `:${i}`;
  }
  const objects = toObjects(keys, rows);
  // An object lists a key such as "1", the name of `SELECT 1`, before all others.
  if (!keys.some((key) => /^\d+$/.test(key))) return objects;
  return objects.map((row) => new Proxy(row, { ownKeys: () => keys }));
}

class Statement {
  #text;
  #parameters;

  /**
   * @param {string} text
   * @param {unknown[]} parameters
   */
  constructor(text, parameters) {
    this.#text = text;
    this.#parameters = parameters;
  }

  /** @param {Statement} statement */
  static execute(statement) {
    return execute(statement.#text, statement.#parameters);
  }

  /** @param {unknown[]} parameters */
  bind(...parameters) {
    return new Statement(this.#text, parameters);
  }

  async all() {
    return outcome(Statement.execute(this), toObjects);
  }

  run() {
    return this.all();
  }

  /** @param {string} [column] */
  async first(column) {
    const { columns, rows } = Statement.execute(this);
    if (column !== undefined && !columns.includes(column)) throw new NumaxError('invalid', `the result has no column named ${JSON.stringify(column)}`);
    if (rows.length === 0) return null;
    const [row] = toObjects(columns, [rows[0]]);
    return column === undefined ? row : row[column];
  }

  /** @param {{ columnNames?: boolean }} [options] */
  async raw(options) {
    const { columns, rows } = Statement.execute(this);
    return options?.columnNames ? [columns, ...rows] : rows;
  }
}

/**
 * A savepoint makes it atomic, also inside a transaction.
 * @param {Statement[]} statements
 */
async function batch(statements) {
  execute(`SAVEPOINT ${SAVEPOINT}`);
  try {
    const outcomes = statements.map((statement) => outcome(Statement.execute(statement), toOrderedObjects));
    execute(`RELEASE ${SAVEPOINT}`);
    return outcomes;
  } catch (error) {
    try {
      execute(`ROLLBACK TO ${SAVEPOINT}`);
      execute(`RELEASE ${SAVEPOINT}`);
    } catch {
      // The first error says more. Either it has ended the transaction, or the host refuses to commit the open savepoint.
    }
    throw error;
  }
}

export const d1 = () => ({ prepare: (/** @type {string} */ text) => new Statement(text, []), batch });
