// Queries on the module's tables. The documentation is in index.d.ts.

import * as host from '#host';
import { NumaxError, call, queryError } from './errors.js';
import { FOLLOW, bytes, string } from './values.js';

/** @import { SqlValue } from './index.js' */
/** @typedef {{ tag: 'null' | 'integer' | 'real' | 'text' | 'blob', val?: any }} Cell A value as the host has it. */

/** @type {(x: unknown, index: number) => Cell} */
function toCell(x, index) {
  const what = `parameter ${index + 1} of the query`;
  if (typeof x === 'string') return { tag: 'text', val: string(x, what) };
  if (typeof x === 'number') return Number.isSafeInteger(x) ? { tag: 'integer', val: BigInt(x) } : { tag: 'real', val: x };
  if (typeof x === 'boolean') return { tag: 'integer', val: BigInt(x) };
  if (x === null) return { tag: 'null' };
  if (typeof x === 'bigint') {
    if (BigInt.asIntN(64, x) !== x) throw new NumaxError('invalid', `${what} is ${x}; it must be between -2^63 and 2^63-1`);
    return { tag: 'integer', val: x };
  }
  if (x instanceof ArrayBuffer || ArrayBuffer.isView(x)) return { tag: 'blob', val: bytes(x) };
  if (x === undefined) throw new TypeError(`${what} is undefined; pass null for NULL`);
  throw new TypeError(`${what} must be a string, a number, a BigInt, a boolean, bytes or null; for a list, pass JSON text to json_each(?)`);
}

/** @type {(cell: Cell) => SqlValue} */
function fromCell({ tag, val }) {
  if (tag !== 'integer') return val ?? null;
  const number = Number(val);
  return Number.isSafeInteger(number) ? number : val;
}

/**
 * The statement's text. A template gets one placeholder for each of its values.
 * @param {unknown} statement
 * @returns {string}
 */
function textOf(statement) {
  if (!(Array.isArray(statement) && 'raw' in statement)) return string(statement, 'a statement');
  return statement.map((part) => string(part, 'a part of the template')).join('?');
}

/** @type {(f: Function, text: string, cells: Cell[]) => any} */
function run(f, text, cells) {
  try {
    return call(f, text, cells);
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
  // Each row starts with all its properties, so a column named `__proto__` is one too.
  const blank = Object.fromEntries(columns.map((name) => [name, null]));
  return rows.map((cells) => {
    /** @type {Record<string, SqlValue>} */
    const row = { ...blank };
    for (let i = 0; i < cells.length; i++) row[columns[i]] = fromCell(cells[i]);
    return row;
  });
}

/**
 * The query carries the call of the host, so a module that only follows values does not import `sql`.
 * @param {unknown} statement
 * @param {unknown[]} parameters
 */
function live(statement, ...parameters) {
  const [text, cells] = [textOf(statement), parameters.map(toCell)];
  return { statement: text, parameters, [FOLLOW]: () => run(host.sql.follow, text, cells) };
}

/** @param {string} text */
function searchTerms(text) {
  // A page that shortens its input can cut an emoji in half.
  const whole = string(typeof text === 'string' ? text.replace(/[\ud800-\udfff]/gu, ' ') : text, 'a search text');
  return `"${whole.replaceAll('"', '""').replaceAll('\0', ' ').trim().split(/\s+/).join('" "')}"*`;
}

export const sql = /* @__PURE__ */ Object.assign(query, { live, searchTerms });
