// Runs one statement on the host, and turns its failure into an error.

import * as host from '#host';
import { fromCells, fromInteger, textOf, toCell } from '../cells.js';
import { call } from '../errors.js';

/** @import { Executed } from '../index.js' */

/** The names of the primary result codes that a statement can cause. @type {Record<number, string>} */
const CODES = { 1: 'ERROR', 4: 'ABORT', 7: 'NOMEM', 8: 'READONLY', 13: 'FULL', 18: 'TOOBIG', 19: 'CONSTRAINT', 20: 'MISMATCH', 23: 'AUTH', 25: 'RANGE' };

const SQLITE_CONSTRAINT = 19;

/** The kinds of constraint, by the second byte of the extended code. @type {Record<number, string>} */
const CONSTRAINTS = { 1: 'CHECK', 3: 'FOREIGNKEY', 4: 'FUNCTION', 5: 'NOTNULL', 6: 'PRIMARYKEY', 7: 'TRIGGER', 8: 'UNIQUE', 9: 'VTAB', 10: 'ROWID', 12: 'DATATYPE' };

export class SqliteError extends Error {
  /**
   * @param {string} message
   * @param {string} code
   */
  constructor(message, code) {
    super(message);
    this.name = 'SqliteError';
    this.code = code;
  }
}

/** @param {number} extended SQLite's extended result code */
function codeName(extended) {
  const primary = extended & 0xff;
  const constraint = primary === SQLITE_CONSTRAINT && CONSTRAINTS[extended >> 8];
  if (constraint) return `SQLITE_CONSTRAINT_${constraint}`;
  return primary in CODES ? `SQLITE_${CODES[primary]}` : `UNKNOWN_SQLITE_ERROR_${extended}`;
}

/** @type {(statement: unknown, parameters?: unknown[]) => Executed} */
export function execute(statement, parameters = []) {
  const { tag, val } = call(host.database.executePacked, textOf(statement), parameters.map(toCell));
  if (tag === 'failed') throw new SqliteError(val.message, codeName(val.code));
  const { columns, rows, changes, lastId } = val;
  return {
    columns,
    rows: rows.tag === 'json' ? JSON.parse(rows.val) : fromCells(rows.val),
    changes: Number(changes),
    lastId: lastId === undefined ? undefined : fromInteger(lastId),
  };
}
