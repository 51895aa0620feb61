// The tables of a test node, from the `[tables]` of a policy.

import { readFileSync } from 'node:fs';
import { parseToml } from './toml.js';

/**
 * @typedef {object} Table
 * @property {string} name
 * @property {string} source
 * @property {string} family of the values that it reads
 * @property {string} pattern
 * @property {[name: string, type: string][]} builtIn the columns that the source gives it
 * @property {[name: string, type: string][]} columns the declared columns
 * @property {string[][]} indexes
 * @property {string[]} each
 * @property {string[]} search
 */

/** For each source, the columns that follow `id`. @type {Record<string, [string, string][]>} */
const SOURCES = {
  maps: [],
  fields: [['field', 'text']],
  sets: [['element', 'text']],
  registers: [],
  counters: [['value', 'integer']],
  'pn-counters': [['value', 'integer']],
};
const TYPES = ['text', 'integer', 'real', 'json', 'blob'];
const NAME = /^[A-Za-z]\w*$/;

/** @type {(name: string, declaration: Record<string, any>) => Table} */
function checkedTable(name, { columns = {}, indexes = [], each = [], search = [], ...sources }) {
  /** @type {(holds: boolean, rule: string) => void} */
  const demand = (holds, rule) => {
    if (!holds) throw new TypeError(`the table ${JSON.stringify(name)} is not valid: ${rule}`);
  };
  const [[source, pattern] = [''], ...others] = Object.entries(sources);
  const hasSource = Object.hasOwn(SOURCES, source) && typeof pattern === 'string' && others.length === 0;
  demand(hasSource, `besides columns, indexes, each and search, it needs exactly one of ${Object.keys(SOURCES).join(', ')}`);
  /** @type {[string, string][][]} */
  const [builtIn, declared] = [[['id', 'text'], ...SOURCES[source]], Object.entries(columns)];
  const all = [...builtIn, ...declared].map(([column]) => column);
  demand([name, ...all].every((word) => NAME.test(word)), 'a name starts with a letter, and has only letters, digits and _');
  demand(new Set(all.map((column) => column.toLowerCase())).size === all.length, 'two columns have the same name');
  demand(declared.length === 0 || ['maps', 'fields', 'registers'].includes(source), `a table of ${source} has no declared columns`);
  demand(declared.every(([, type]) => TYPES.includes(type)), `the type of a column is one of ${TYPES.join(', ')}`);
  /** @type {(list: unknown, fits: (item: any) => boolean) => boolean} */
  const listOf = (list, fits) => Array.isArray(list) && list.every(fits);
  demand(listOf(indexes, (index) => listOf(index, (column) => all.includes(column))), 'each index is a list of its columns');
  demand(listOf(each, (column) => columns[column] === 'json'), '`each` lists json columns');
  demand(listOf(search, (column) => ['text', 'json'].includes(columns[column])), '`search` lists text and json columns');
  return { name, source, family: source === 'fields' ? 'maps' : source, pattern, builtIn, columns: declared, indexes, each, search };
}

/** @param {Record<string, Record<string, unknown>>} declarations */
export const checkedTables = (declarations) => Object.entries(declarations).map(([name, table]) => checkedTable(name, table));

/** @param {string | URL} file */
export const readPolicy = (file) => parseToml(readFileSync(file, 'utf8'), String(file));
