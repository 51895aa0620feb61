// Better Auth's schema as numax tables, and its values as cells. A row is the map `PREFIX:MODEL:ID`, with one field for each column.

import { NumaxError } from '../errors.js';

/** @import { BetterAuthDBSchema, DBFieldAttribute } from 'better-auth' */
/** @typedef {string | number | null} Cell */
/** @typedef {Record<string, Cell>} Row A row by its column names. `id` is always text. */
/** @typedef {{ name: string, type: 'text' | 'integer' | 'real', attribute: DBFieldAttribute }} Column */
/** @typedef {{ table: Table, column: Column, parent: Column, onDelete: string }} Reference `column` of `table` holds values of `parent`. */
/**
 * @typedef {object} Table
 * @property {string} model Better Auth's name for it
 * @property {string} name its name in SQL
 * @property {string} keyPrefix
 * @property {Map<string, Column>} columns by Better Auth's field names, with `id`
 * @property {string[][]} indexes
 * @property {string[][]} unique the sets of columns whose values have one row, besides `id`
 * @property {Reference[]} children the columns that refer to this table
 * @property {boolean} hasSerialIds
 * @property {boolean} isRestorable false if a row that came back would sign somebody in
 */

/**
 * The column that says that a row exists. Only an insert writes it, with a value that sorts by time. An update that is concurrent
 * with a removal survives the merge, but this column does not. So the fields that remain are not a row.
 */
export const INSERTED = 'inserted';

/**
 * Indexes that Better Auth's schema lacks. It removes expired verifications at most lookups, and refuses a sign-in for good if a
 * provider's account has two rows.
 * @type {Record<string, { fields: readonly string[], unique?: boolean }[]>}
 */
const MORE_INDEXES = {
  verification: [{ fields: ['expiresAt'] }],
  account: [{ fields: ['providerId', 'accountId'], unique: true }],
};

/** @type {Record<string, Column['type']>} */
const TYPES = { number: 'real', date: 'integer', boolean: 'integer' };

/** @type {(name: string) => string} */
const sqlName = (name) => name.replace(/\W/g, '_').replace(/^(?![A-Za-z])/, 'x');

/** @type {(name: string, attribute: DBFieldAttribute) => Column} */
function columnOf(name, attribute) {
  const isId = attribute.references?.field === 'id';
  return { name: sqlName(name), type: (!isId && TYPES[String(attribute.type)]) || 'text', attribute };
}

/** @type {(modelKey: string, schema: BetterAuthDBSchema[string], prefix: string, hasSerialIds: boolean) => Table} */
function tableOf(modelKey, { modelName, fields, indexes = [] }, prefix, hasSerialIds) {
  const declared = Object.entries(fields).filter(([field]) => field !== 'id');
  const columns = new Map([['id', columnOf('id', { type: 'string' })]]);
  const names = new Set(['id', INSERTED]);
  for (const [field, attribute] of declared) {
    const column = columnOf(attribute.fieldName ?? field, attribute);
    if (names.has(column.name.toLowerCase())) {
      throw new TypeError(`the column name "${column.name}" is taken in ${modelName}; give the field "${field}" another fieldName`);
    }
    names.add(column.name.toLowerCase());
    columns.set(attribute.fieldName ?? field, column);
  }
  /** @type {{ fields: readonly string[], unique?: boolean }[]} */
  const all = [...indexes, ...(MORE_INDEXES[modelKey] ?? [])];
  for (const [field, { unique, index, references }] of declared) {
    // A session's token is random. A lock for it would make every sign-in need a majority.
    const isRandom = modelKey === 'session' && field === 'token';
    if (unique || index || references) all.push({ fields: [field], unique: unique && !isRandom });
  }
  /** @type {(list: typeof all) => string[][]} */
  const distinctColumns = (list) => {
    const lists = list.map((index) => index.fields.map((field) => sqlName(fields[field]?.fieldName ?? field)));
    return [...new Map(lists.map((each) => [each.join(), each])).values()];
  };
  return {
    model: modelName,
    name: sqlName(`${prefix}_${modelName}`),
    keyPrefix: `${prefix}:${sqlName(modelName)}:`,
    columns,
    indexes: [...distinctColumns(all), [INSERTED]],
    unique: distinctColumns(all.filter(({ unique }) => unique)),
    children: [],
    hasSerialIds,
    isRestorable: modelKey !== 'session' && modelKey !== 'verification',
  };
}

/**
 * The tables by Better Auth's model keys, such as `user`.
 * @type {(schema: BetterAuthDBSchema, prefix: string, hasSerialIds: boolean) => Map<string, Table>}
 */
export function tablesOf(schema, prefix, hasSerialIds) {
  if (!/^[A-Za-z][\w-]*$/.test(prefix)) {
    throw new TypeError(`the prefix ${JSON.stringify(prefix)} must start with a letter, and have only letters, digits, - and _`);
  }
  const tables = new Map(Object.entries(schema).map(([key, model]) => [key, tableOf(key, model, prefix, hasSerialIds)]));
  for (const table of tables.values()) {
    for (const column of table.columns.values()) {
      if (!column.attribute.references) continue;
      const { model, field, onDelete = 'cascade' } = column.attribute.references;
      const target = tables.get(model) ?? [...tables.values()].find((each) => each.model === model);
      const parent = target?.columns.get(schema[model]?.fields[field]?.fieldName ?? field);
      if (parent) target?.children.push({ table, column, parent, onDelete });
    }
  }
  return tables;
}

/** @type {(table: Table, field: string) => Column} */
export function columnFor(table, field) {
  const column = table.columns.get(field);
  if (!column) throw new NumaxError('invalid', `${table.model} has no field ${JSON.stringify(field)}`);
  return column;
}

/**
 * A date becomes milliseconds since 1970, and a boolean 1 or 0.
 * @type {(column: Column, value: unknown) => Cell}
 */
export function toCell({ name, type, attribute }, value) {
  if (value === null || value === undefined) return null;
  if (type === 'text') {
    // JSON can carry half a surrogate pair, which UTF-8 cannot.
    if (typeof value !== 'object') return String(value).toWellFormed();
    return value instanceof Date ? value.toISOString() : JSON.stringify(value);
  }
  const number = attribute.type === 'date' && typeof value === 'string' ? Date.parse(value) : Number(value);
  if (!Number.isFinite(number)) throw new NumaxError('invalid', `the value of ${name} is not a valid ${attribute.type}`);
  return number;
}

/** @type {(column: Column, cell: Cell) => unknown} */
export function fromCell({ attribute }, cell) {
  if (cell === null) return null;
  if (attribute.type === 'date') return new Date(cell);
  return attribute.type === 'boolean' ? cell !== 0 : cell;
}

/**
 * The `[tables]` of a policy.
 * @type {(tables: Iterable<Table>) => string}
 */
export function toToml(tables) {
  /** @type {(items: string[]) => string} */
  const list = (items) => `[${items.join(', ')}]`;
  const sections = Array.from(tables, ({ name, keyPrefix, columns, indexes }) => [
    `[tables.${name}]`,
    `maps    = "${keyPrefix}*"`,
    `indexes = ${list(indexes.map((index) => list(index.map((column) => `"${column}"`))))}`,
    `[tables.${name}.columns]`,
    ...[...columns.values()].filter((column) => column.name !== 'id').map((column) => `${column.name} = "${column.type}"`),
    `${INSERTED} = "text"`,
    '',
  ]);
  return sections.map((lines) => lines.join('\n')).join('\n');
}
