// The module's SQLite database, and its drivers for libraries. The documentation is in index.d.ts.

import { d1 } from './database/d1.js';
import { execute } from './database/execute.js';
import { sqlite } from './database/sqlite.js';

export const database = {
  /** @type {(statement: unknown, ...parameters: unknown[]) => import('./index.js').Executed} */
  execute: (statement, ...parameters) => execute(statement, parameters),
  d1,
  sqlite,
};
