// Turns Better Auth's conditions into SQL. Names come from the schema, and every value is a parameter.

import { NumaxError } from '../errors.js';
import { sql } from '../sql.js';
import { INSERTED, columnFor, toCell } from './tables.js';

/** @import { Where } from 'better-auth' */
/** @import { Cell, Column, Row, Table } from './tables.js' */
/** @typedef {{ text: string, values: Cell[] }} Sql A part of a statement, with one value for each placeholder. */
/** @typedef {Map<string, { row: Row | null }>} Overlay The rows that a transaction has written, by id. A removed row is null. */
/** @typedef {{ orderBy?: string, limit?: number, offset?: number }} Page */

/** @type {Record<string, string>} */
const COMPARISONS = { eq: '=', ne: '<>', lt: '<', lte: '<=', gt: '>', gte: '>=' };

/** @type {(parts: Sql[], separator: string) => Sql} */
const join = (parts, separator) => ({
  text: parts.length === 0 ? '1' : `(${parts.map(({ text }) => text).join(` ${separator} `)})`,
  values: parts.flatMap(({ values }) => values),
});

/**
 * The column as an expression that sorts correctly.
 * @type {(table: Table, column: Column) => string}
 */
export function sortable(table, { name, attribute }) {
  const isNumber = table.hasSerialIds && (name === 'id' || attribute.references?.field === 'id');
  return isNumber ? `CAST("${name}" AS INTEGER)` : `"${name}"`;
}

/** @type {(table: Table, where: Where) => Sql} */
function comparison(table, { field, value, operator = 'eq', mode }) {
  const column = columnFor(table, field);
  /** @type {(expression: string) => string} */
  const fold = (expression) => (mode === 'insensitive' && column.type === 'text' ? `lower(${expression})` : expression);
  const [left, right] = [fold(`"${column.name}"`), fold('?')];
  if (operator === 'in' || operator === 'not_in') {
    const cells = [value].flat().map((each) => toCell(column, each));
    return { text: `${left} ${operator === 'in' ? 'IN' : 'NOT IN'} (SELECT ${fold('value')} FROM json_each(?))`, values: [JSON.stringify(cells)] };
  }
  if (value === null && operator === 'eq') return { text: `"${column.name}" IS NULL`, values: [] };
  if (value === null && operator === 'ne') return { text: `"${column.name}" IS NOT NULL`, values: [] };
  // An undefined value becomes NULL, which matches no row.
  const cell = toCell(column, value);
  // LIKE would read `%` and `_` in the value as wildcards, and always ignore case.
  if (operator === 'contains') return { text: `instr(${left}, ${right}) > 0`, values: [cell] };
  if (operator === 'starts_with') return { text: `instr(${left}, ${right}) = 1`, values: [cell] };
  if (operator === 'ends_with') {
    if (cell === '') return { text: `${left} IS NOT NULL`, values: [] };
    // Text functions would stop at a NUL character.
    const ending = `CAST(${right} AS BLOB)`;
    return { text: `substr(CAST(${left} AS BLOB), -length(${ending})) = ${ending}`, values: [cell, cell] };
  }
  if (!Object.hasOwn(COMPARISONS, operator)) throw new NumaxError('invalid', `unknown operator ${JSON.stringify(operator)}`);
  const isOrder = operator !== 'eq' && operator !== 'ne';
  return { text: `${isOrder ? fold(sortable(table, column)) : left} ${COMPARISONS[operator]} ${right}`, values: [cell] };
}

/**
 * As in Better Auth's SQL adapters, a row must pass every `AND` condition, and one of the `OR` conditions if there are any.
 * @type {(table: Table, where?: Where[]) => Sql}
 */
export function conditionOf(table, where = []) {
  /** @type {(isOr: boolean) => Sql[]} */
  const parts = (isOr) => where.filter(({ connector }) => (connector === 'OR') === isOr).map((each) => comparison(table, each));
  return join([...parts(false), join(parts(true), 'OR')], 'AND');
}

/**
 * The condition that each of these columns has its value.
 * @type {(cells: [column: string, value: Cell][]) => Sql}
 */
export const equalTo = (cells) => join(cells.map(([name, value]) => ({ text: `"${name}" = ?`, values: [value] })), 'AND');

/** @type {(column: string, cells: Cell[]) => Sql} */
export const oneOf = (column, cells) => ({ text: `"${column}" IN (SELECT value FROM json_each(?))`, values: [JSON.stringify(cells)] });

/**
 * The table as a transaction sees it. Its writes are not in the turn yet, so the statement gets them as a parameter.
 * @type {(table: Table, overlay?: Overlay) => Sql}
 */
function source(table, overlay) {
  const names = [...Array.from(table.columns.values(), ({ name }) => name), INSERTED];
  // With `+`, SQLite does not prefer this column's index to that of the condition. It also refuses an undeclared column, which it
  // would take for a string if the name stood alone in quotes.
  const stored = `SELECT ${names.map((name) => `t."${name}"`).join(', ')} FROM "${table.name}" t WHERE +t.${INSERTED} IS NOT NULL`;
  if (!overlay?.size) return { text: stored, values: [] };
  const rows = [...overlay.values()].flatMap(({ row }) => (row ? [names.map((name) => row[name])] : []));
  const written = `SELECT ${names.map((_, index) => `json_extract(value, '$[${index}]')`).join(', ')} FROM json_each(?)`;
  return {
    text: `${stored} AND t.id NOT IN (SELECT value FROM json_each(?)) UNION ALL ${written}`,
    values: [JSON.stringify([...overlay.keys()]), JSON.stringify(rows)],
  };
}

/** @type {(statement: string, values: Cell[]) => Row[]} */
function run(statement, values) {
  try {
    return /** @type {Row[]} */ (sql(statement, ...values));
  } catch (error) {
    if (!(error instanceof NumaxError && /^no such (table|column)/.test(error.detail))) throw error;
    const advice = 'policy.toml must have the tables that policyTables() of @numax/sdk/better-auth returns for these plugins';
    throw Object.assign(new NumaxError('invalid', `${error.detail}; ${advice}`), { status: 500, publicMessage: 'internal error' });
  }
}

/** @type {(table: Table, overlay: Overlay | undefined, condition: Sql, page?: Page) => Row[]} */
export function select(table, overlay, condition, { orderBy, limit = -1, offset = 0 } = {}) {
  const from = source(table, overlay);
  const statement = `SELECT * FROM (${from.text}) WHERE ${condition.text}${orderBy ? ` ORDER BY ${orderBy}` : ''} LIMIT ? OFFSET ?`;
  return run(statement, [...from.values, ...condition.values, Number.isFinite(limit) ? limit : -1, offset]);
}

/** @type {(table: Table, overlay: Overlay | undefined, condition: Sql) => number} */
export function count(table, overlay, condition) {
  const from = source(table, overlay);
  return Number(run(`SELECT count(*) AS n FROM (${from.text}) WHERE ${condition.text}`, [...from.values, ...condition.values])[0].n);
}

/**
 * The ids of maps that are not rows, because an update was concurrent with their removal.
 * @type {(table: Table, limit: number) => string[]}
 */
export const leftovers = (table, limit) => run(`SELECT id FROM "${table.name}" WHERE ${INSERTED} IS NULL LIMIT ?`, [limit]).map(({ id }) => String(id));
