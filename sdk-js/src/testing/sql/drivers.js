// One interface for two builds of SQLite: the one in Node.js 22.16 and newer, and the SQLite project's WebAssembly package.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { cwd } from 'node:process';
import { pathToFileURL } from 'node:url';

/**
 * An in-memory database. In parameters and rows, an integer is a BigInt and a real is a number.
 * @typedef {object} Database
 * @property {(statement: string) => { columns: string[], run: (parameters: unknown[]) => Iterable<unknown[]> }} prepare
 * @property {(name: string, convert: (x: unknown) => unknown) => void} define adds a function with one argument
 * @property {(bytes: number) => void} [limitLength] of the values that a query computes
 * @property {() => void} close
 */

const BUILT_IN = 'node:sqlite';
const PACKAGE = '@sqlite.org/sqlite-wasm';
const VERSION = '3.50.4-build1';

/** Node.js 22 binds empty bytes as NULL unless their buffer has an address. @param {unknown} x */
const withMemory = (x) => (x instanceof Uint8Array && x.length === 0 ? new Uint8Array(new ArrayBuffer(1), 0, 0) : x);

/** @type {(sqlite: any) => Database} */
function openBuiltIn({ DatabaseSync }) {
  const database = new DatabaseSync(':memory:');
  return {
    prepare(text) {
      const statement = database.prepare(text);
      statement.setReadBigInts(true);
      statement.setReturnArrays(true);
      const columns = statement.columns().map((/** @type {{ name: string }} */ { name }) => name);
      return { columns, run: (parameters) => statement.iterate(...parameters.map(withMemory)) };
    },
    define: (name, convert) => database.function(name, { deterministic: true, useBigIntArguments: true }, convert),
    close: () => database.close(),
  };
}

/** @type {(sqlite: any) => Database} */
function openWasm({ oo1, capi }) {
  const database = new oo1.DB(':memory:');

  /** @type {(statement: any, x: unknown, index: number) => void} */
  function bind(statement, x, index) {
    // The package would bind a whole number as an integer.
    if (typeof x === 'number') capi.sqlite3_bind_double(statement, index + 1, x);
    else statement.bind(index + 1, x);
  }

  /** @type {(statement: any, index: number) => unknown} */
  function cell(statement, index) {
    const type = capi.sqlite3_column_type(statement, index);
    if (type !== capi.SQLITE_TEXT) return type === capi.SQLITE_INTEGER ? BigInt(statement.get(index)) : statement.get(index);
    // The package would drop a leading U+FEFF.
    return new TextDecoder('utf-8', { ignoreBOM: true }).decode(statement.getBlob(index));
  }

  return {
    prepare(text) {
      const statement = database.prepare(text);
      /** @type {string[]} */
      const columns = statement.columnCount > 0 ? statement.getColumnNames() : [];
      return {
        columns,
        *run(parameters) {
          statement.reset();
          parameters.forEach((x, index) => bind(statement, x, index));
          while (statement.step()) yield columns.map((_, index) => cell(statement, index));
        },
      };
    },
    define: (name, convert) => database.createFunction(name, (/** @type {unknown} */ _, /** @type {unknown} */ x) => convert(x), { deterministic: true }),
    limitLength: (bytes) => capi.sqlite3_limit(database, capi.SQLITE_LIMIT_LENGTH, bytes),
    close: () => database.close(),
  };
}

/** The package's entry file, from the tested project or from beside the SDK. */
function findPackage() {
  for (const from of [join(cwd(), 'package.json'), import.meta.url]) {
    try {
      return pathToFileURL(createRequire(from).resolve(PACKAGE)).href;
    } catch {
      // Try the next place.
    }
  }
  throw new Error(`a test node needs SQLite for queries. Use Node.js 22.16 or newer, or run: npm install --save-dev ${PACKAGE}@${VERSION}`);
}

/** @returns {Promise<() => Database>} */
export async function loadDriver() {
  const builtIn = await import(BUILT_IN).catch(() => undefined);
  if (builtIn?.StatementSync.prototype.setReturnArrays) return () => openBuiltIn(builtIn);
  const { default: init } = await import(findPackage());
  const sqlite = await init();
  sqlite.config.warn = () => {};
  return () => openWasm(sqlite);
}
