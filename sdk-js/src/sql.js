// Queries on the module's tables. The documentation is in index.d.ts.

import * as host from '#host';
import { fromCells, textOf, toCell, toObjects } from './cells.js';
import { NumaxError, call, queryError } from './errors.js';
import { FOLLOW, string } from './values.js';

/** @import { Cell } from './cells.js' */
/** @import { SqlValue } from './index.js' */

/** @type {(f: Function, text: string, cells: Cell[], key?: string) => any} */
function run(f, text, cells, key) {
  try {
    return key === undefined ? call(f, text, cells) : call(f, text, cells, key);
  } catch (error) {
    throw queryError(error, cells.map(({ val }) => val));
  }
}

/** @type {(statement: unknown, ...parameters: unknown[]) => Record<string, SqlValue>[]} */
function query(statement, ...parameters) {
  const { tag, val } = run(host.sql.queryPacked, textOf(statement), parameters.map(toCell));
  return tag === 'json' ? JSON.parse(val) : fromRows(val);
}

/** @type {(result: { columns: string[], rows: Cell[][] }) => Record<string, SqlValue>[]} */
function fromRows({ columns, rows }) {
  const repeated = columns.find((name, index) => columns.indexOf(name) < index);
  if (repeated !== undefined) {
    throw queryError(new NumaxError('invalid', `the result has two columns named ${JSON.stringify(repeated)}; rename one with AS`), []);
  }
  return toObjects(columns, fromCells(rows));
}

/** @type {(statement: unknown, ...parameters: unknown[]) => SqlValue[][]} */
function values(statement, ...parameters) {
  return fromCells(run(host.sql.query, textOf(statement), parameters.map(toCell)).rows);
}

/**
 * The query carries the call of the host, so a module that only follows values does not import `sql`.
 * @param {unknown} statement
 * @param {unknown[]} parameters
 */
function live(statement, ...parameters) {
  const [text, cells] = [textOf(statement), parameters.map(toCell)];
  /** @param {unknown} [key] */
  function follow(key) {
    if (key === undefined) run(host.sql.follow, text, cells);
    else run(host.sql.followKeyed, text, cells, string(key, 'the key of a live query'));
  }
  return { statement: text, parameters, [FOLLOW]: follow };
}

/** @param {string} text */
function searchTerms(text) {
  // A page that shortens its input can cut an emoji in half.
  const whole = string(typeof text === 'string' ? text.replace(/[\ud800-\udfff]/gu, ' ') : text, 'a search text');
  return `"${whole.replaceAll('"', '""').replaceAll('\0', ' ').trim().split(/\s+/).join('" "')}"*`;
}

export const sql = /* @__PURE__ */ Object.assign(query, { live, searchTerms, values });
