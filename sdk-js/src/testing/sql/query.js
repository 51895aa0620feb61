// The interface `sql` of a test node. Each query gets a new database with the tables that it names.

import { Memory } from '../../node.js';
import { currentCall } from '../../parity.js';
import { carry, refuse } from '../access.js';
import { derive, idOf, namesOf } from './derive.js';
import { execute } from './sqlite.js';
import { checkedStatement } from './statement.js';

/** @import { Cell } from '../../sql.js' */
/** @import { Table } from './declarations.js' */

const MAX_ROWS = 10_000;

/** @type {Record<string, Cell['tag']>} */
const TAGS = { bigint: 'integer', number: 'real', string: 'text', object: 'blob' };

/** @type {(x: unknown) => Cell} */
const toCell = (x) => (x === null ? { tag: 'null' } : { tag: TAGS[typeof x], val: x });

/**
 * Whether the open turn has written to the table. What a test writes outside of a call counts as committed.
 * @param {Table} table
 */
function hasUncommittedWrites(table) {
  const writes = currentCall() ? Memory.here.log.slice(Memory.here.turn.start) : [];
  return writes.some(({ family, key }) => family === table.family && idOf(table, key) !== undefined);
}

/**
 * @param {string} statement
 * @param {Cell[]} parameters
 * @param {number} maxRows with 0, the statement is only compiled
 */
function run(statement, parameters, maxRows) {
  const checked = checkedStatement(statement, parameters.length);
  /** @type {Table[]} */
  const tables = Memory.here.tables;
  const named = tables.filter(({ name }) => statement.toLowerCase().includes(name.toLowerCase()));
  // The database lacks these tables, so SQLite itself finds out whether the query reads one.
  const stale = maxRows > 0 ? named.filter(hasUncommittedWrites) : [];
  const steps = named.filter((table) => !stale.includes(table)).flatMap((table) => derive(table, Memory.here));
  const { error, columns = [], rows = [] } = execute({ steps, statement: checked, parameters: parameters.map(({ val }) => val ?? null), maxRows });
  if (error === undefined) return { columns, rows: rows.map((row) => row.map(toCell)) };
  const missing = /no such table: (?:main\.)?(\w+)/i.exec(error)?.[1].toLowerCase();
  const written = stale.find((table) => namesOf(table).some((name) => name.toLowerCase() === missing));
  if (written) refuse(`this turn has written to the table "${written.name}", and a query cannot see that; commit first`);
  return refuse(missing && tables.length === 0 ? `${error}; this test node has no tables, so pass it the option \`policy\` or \`tables\`` : error);
}

export const sql = {
  /** @type {(statement: string, parameters: Cell[]) => { tag: 'rows', val: { columns: string[], rows: Cell[][] } }} */
  queryPacked: (statement, parameters) => ({ tag: 'rows', val: run(statement, parameters, MAX_ROWS) }),

  /** @type {(statement: string, parameters: Cell[]) => void} */
  follow(statement, parameters) {
    run(statement, parameters, 0);
    carry('query', statement, parameters.map(({ val }) => String(val)));
  },
};
