// The database in the shape of better-sqlite3, for Kysely.

import { toObjects } from '../cells.js';
import { execute } from './execute.js';

/** @import { SqliteConnection, SqliteStatement } from '../index.js' */

/** Comments, strings and quoted names, whose words are not keywords. */
const QUOTED = /--[^\n]*|\/\*[^]*?(?:\*\/|$)|'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]/g;

/** What separates words. Those of a parameter's name, such as `:update`, stay together. */
const BETWEEN_WORDS = /[^\w$:@\u0080-\uffff]+/;

const QUERIES = ['select', 'values', 'with', 'pragma', 'explain'];

/** SQLite reserves these words, so only a write has them. INTO covers INSERT and REPLACE, which is also a function. */
const WRITES = ['into', 'update', 'delete'];

/**
 * Kysely asks whether a statement returns rows before it passes the parameters, so the text must tell.
 * @param {string} text
 */
function returnsRows(text) {
  if (/^select\b/i.test(text)) return true;
  const words = text.replace(QUOTED, ' ').trim().toLowerCase().split(BETWEEN_WORDS);
  if (words[0] === 'with' && words.some((word) => WRITES.includes(word))) return words.includes('returning');
  return QUERIES.includes(words[0]) || words.includes('returning');
}

/** @type {(text: string) => SqliteStatement} */
function prepare(text) {
  /** @type {SqliteStatement['all']} */
  const all = (...parameters) => {
    const { columns, rows } = execute(text, parameters.flat());
    return toObjects(columns, rows);
  };
  return {
    reader: returnsRows(text),
    all,
    get: (...parameters) => all(...parameters)[0],
    iterate: (...parameters) => all(...parameters).values(),
    run(...parameters) {
      const { changes, lastId } = execute(text, parameters.flat());
      return { changes, lastInsertRowid: lastId ?? 0 };
    },
  };
}

/** @type {() => SqliteConnection} */
export const sqlite = () => ({ prepare, close() {} });
