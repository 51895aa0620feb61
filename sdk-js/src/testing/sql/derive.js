// Makes the statements that create a table and fill it from a node's values. SQLite reads the JSON, so large integers stay exact.

import { TOKENIZER } from './search.js';

/** @import { Memory } from '../../node.js' */
/** @import { Table } from './declarations.js' */
/** @typedef {{ statement: string, runs: unknown[][] }} Step A statement, and its parameters for each time that it runs. */

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** @param {Uint8Array | undefined} bytes */
function utf8(bytes) {
  try {
    return bytes ? decoder.decode(bytes) : null;
  } catch {
    return null;
  }
}

/** @param {string | null} text */
function validJson(text) {
  try {
    return JSON.parse(text ?? '') === null ? null : text;
  } catch {
    return null;
  }
}

/** Stands for `NaN` and `Infinity` in an object. It is valid JSON, and fits no column. */
const NOT_FINITE = '9e99999';

/** @param {string} string a JSON string, in which half a surrogate pair becomes U+FFFD */
const wellFormed = (string) => string.replace(/\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)|\\./gi, (escape, half) => (half ? '\\ufffd' : escape));

/** @param {Uint8Array | undefined} bytes */
const jsonText = (bytes) => validJson(utf8(bytes));

/** @param {Uint8Array | undefined} bytes */
function objectText(bytes) {
  return validJson((utf8(bytes) ?? '').replace(/"(?:[^"\\]|\\.)*"|NaN|Infinity/g, (token) => (token[0] === '"' ? wellFormed(token) : NOT_FINITE)));
}

/** For each column type, the expression that reads it at a path of a JSON text. @type {Record<string, (json: string, path: string) => string>} */
const FROM_JSON = {
  text: (json, path) => `iif(json_type(${json}, ${path}) = 'text', ${json} ->> ${path}, NULL)`,
  integer: (json, path) => `iif(${json} ->> ${path} = CAST(${json} ->> ${path} AS INTEGER) + 0, CAST(${json} ->> ${path} AS INTEGER), NULL)`,
  real: (json, path) => `iif(json_type(${json}, ${path}) IN ('integer', 'real') AND abs(${json} ->> ${path} + 0.0) < ${NOT_FINITE}, ${json} ->> ${path}, NULL)`,
  json: (json, path) => `iif(instr(${json} -> ${path}, '${NOT_FINITE}'), NULL, nullif(${json} -> ${path}, 'null'))`,
  blob: (json, path) => `CAST(${FROM_JSON.text(json, path)} AS BLOB)`,
};

/**
 * The value of the column `id`, or undefined if the table does not cover the key.
 * @param {Table} table
 * @param {string} key
 */
export function idOf({ pattern }, key) {
  if (!pattern.endsWith('*')) return key === pattern ? '' : undefined;
  return key.startsWith(pattern.slice(0, -1)) ? key.slice(pattern.length - 1) : undefined;
}

/**
 * The parameters of the rows that one key gives, without the id.
 * @param {Table} table
 * @param {Memory} node
 * @param {string} key
 * @returns {unknown[][]}
 */
function rowsOf({ source, family, columns }, node, key) {
  /** @type {string[]} */
  const entries = [...node.row(family, key).keys()].sort();
  /** @param {string} entry */
  const read = (entry) => node.read(family, key, entry);
  /** @param {string} entry */
  const object = (entry) => (columns.length > 0 ? [objectText(read(entry))] : []);
  if (source === 'sets') return entries.map((element) => [element]);
  if (source === 'fields') return entries.map((field) => [field, ...object(field)]);
  if (source === 'registers') return [object('')];
  if (source === 'maps') {
    return [columns.map(([name, type]) => (type === 'blob' ? (read(name) ?? null) : (type === 'text' ? utf8 : jsonText)(read(name))))];
  }
  const sum = entries.reduce((before, entry) => before + read(entry), 0n);
  if (BigInt.asIntN(64, sum) === sum) return [[sum]];
  // A pn-counter saturates, as its `get` does. A counter that is too large does not fit.
  return [[source === 'counters' ? null : sum < 0n ? -(2n ** 63n) : 2n ** 63n - 1n]];
}

/**
 * The expressions that make a row's cells from the parameters of `rowsOf`.
 * @param {Table} table
 */
function cells({ source, builtIn, columns }) {
  const declared = columns.map(([name, type], index) => {
    if (source !== 'maps') return FROM_JSON[type](`?${builtIn.length + 1}`, `'$.${name}'`);
    const field = `?${builtIn.length + 1 + index}`;
    return type === 'integer' || type === 'real' ? FROM_JSON[type](field, "'$'") : field;
  });
  return [...builtIn.map((_, index) => `?${index + 1}`), ...declared].join(', ');
}

/** @param {string[]} names */
const quoted = (names, table = '') => names.map((name) => `${table}"${name}"`).join(', ');

/** The names of a table and of those that `each` and `search` add. @param {Table} table */
export const namesOf = ({ name, each, search }) => [name, ...each.map((column) => `${name}_${column}`), ...(search.length > 0 ? [`${name}_search`] : [])];

/** @type {(table: Table, node: Memory) => Step[]} */
export function derive(table, node) {
  const { name, source, builtIn, columns, indexes, each, search } = table;
  const key = source === 'fields' ? ['id', 'field'] : ['id'];
  const keyColumns = key.map((column) => `${column} TEXT`).join(', ');
  const types = [...builtIn, ...columns].map(([column, type]) => `"${column}" ${type === 'json' ? 'text' : type}`);
  const runs = node.keys(table.family).sort().flatMap((one) => {
    const id = idOf(table, one);
    return id === undefined ? [] : rowsOf(table, node, one).map((row) => [id, ...row]);
  });
  const after = indexes.map((index, number) => `CREATE INDEX "_${name}_${number}" ON "${name}" (${quoted(index)})`);
  for (const column of each) {
    after.push(
      `CREATE TABLE "${name}_${column}" (${keyColumns}, value)`,
      `INSERT INTO "${name}_${column}" SELECT DISTINCT ${quoted(key, 't.')}, e.atom FROM "${name}" AS t, json_each(t."${column}") AS e
       WHERE json_type(t."${column}") = 'array' AND e.atom IS NOT NULL`,
    );
  }
  if (search.length > 0) {
    after.push(
      `CREATE VIRTUAL TABLE "${name}_search" USING fts5(${key.map((column) => `${column} UNINDEXED`).join(', ')}, ${quoted(search)}, tokenize = ${TOKENIZER})`,
      `INSERT INTO "${name}_search" SELECT ${quoted(key)}, ${search.map((column) => `_indexed("${column}")`).join(', ')} FROM "${name}"`,
    );
  }
  return [
    { statement: `CREATE TABLE "${name}" (${types.join(', ')})`, runs: [[]] },
    { statement: `INSERT INTO "${name}" VALUES (${cells(table)})`, runs },
    ...after.map((statement) => ({ statement, runs: [[]] })),
  ];
}
