// Converts the statements, parameters and results of SQL, for `sql` and `database`.

import { NumaxError } from './errors.js';
import { bytes, string } from './values.js';

/** @import { SqlValue } from './index.js' */
/** @typedef {{ tag: 'null' | 'integer' | 'real' | 'text' | 'blob', val?: any }} Cell A value as the host has it. */

/** @param {number} index */
const parameterName = (index) => `parameter ${index + 1} of the query`;

/** @type {(x: unknown, index: number) => Cell} */
export function toCell(x, index) {
  if (typeof x === 'string') return { tag: 'text', val: x.isWellFormed() ? x : string(x, parameterName(index)) };
  if (typeof x === 'number') return Number.isSafeInteger(x) ? { tag: 'integer', val: BigInt(x) } : { tag: 'real', val: x };
  if (typeof x === 'boolean') return { tag: 'integer', val: BigInt(x) };
  if (x === null) return { tag: 'null' };
  const what = parameterName(index);
  if (typeof x === 'bigint') {
    if (BigInt.asIntN(64, x) !== x) throw new NumaxError('invalid', `${what} is ${x}; it must be between -2^63 and 2^63-1`);
    return { tag: 'integer', val: x };
  }
  if (x instanceof ArrayBuffer || ArrayBuffer.isView(x)) return { tag: 'blob', val: bytes(x) };
  if (x === undefined) throw new TypeError(`${what} is undefined; pass null for NULL`);
  throw new TypeError(`${what} must be a string, a number, a BigInt, a boolean, bytes or null; for a list, pass JSON text to json_each(?)`);
}

/** @type {(integer: bigint) => number | bigint} */
export function fromInteger(integer) {
  const number = Number(integer);
  return Number.isSafeInteger(number) ? number : integer;
}

/** @type {(cell: Cell) => SqlValue} */
const fromCell = ({ tag, val }) => (tag === 'integer' ? fromInteger(val) : (val ?? null));

/**
 * The statement's text. A template gets one placeholder for each of its values.
 * @param {unknown} statement
 * @returns {string}
 */
export function textOf(statement) {
  if (typeof statement === 'string' || !(Array.isArray(statement) && 'raw' in statement)) return string(statement, 'a statement');
  let text = string(statement[0], 'a part of the template');
  for (let i = 1; i < statement.length; i++) text += `?${string(statement[i], 'a part of the template')}`;
  return text;
}

/** @type {(rows: Cell[][]) => SqlValue[][]} */
export const fromCells = (rows) => rows.map((cells) => cells.map(fromCell));

/**
 * One object for each row. Of two columns with one name, it has the later one.
 * @type {(columns: string[], rows: SqlValue[][]) => Record<string, SqlValue>[]}
 */
export function toObjects(columns, rows) {
  // Each row starts with all its properties, so a column named `__proto__` is one too.
  const blank = Object.fromEntries(columns.map((name) => [name, null]));
  return rows.map((values) => {
    /** @type {Record<string, SqlValue>} */
    const row = { ...blank };
    for (let i = 0; i < values.length; i++) row[columns[i]] = values[i];
    return row;
  });
}
