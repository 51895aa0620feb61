// The plugin for API keys writes to a key's row at each check. Only a quota needs other nodes for that.

import { columnFor } from './tables.js';

/** @import { Row, Table } from './tables.js' */
/** @import { Transaction } from './transaction.js' */

/** Milliseconds by which the recorded time of a key's last use can lag. Within them, a check that counts nothing only reads. */
const TIME_PRECISION = 60_000;

export const API_KEY = 'apikey';

/**
 * Updates a key, and returns its row.
 * @param {Transaction} transaction
 * @param {{ table: Table, fieldName: (field: string) => string }} keys
 * @param {Row} row
 * @param {Row} cells
 * @param {boolean} isCount whether the new cells depend on the old ones
 */
export function updateApiKey(transaction, { table, fieldName }, row, cells, isCount) {
  /** @type {(field: string) => string} */
  const column = (field) => columnFor(table, fieldName(field)).name;
  const names = Object.keys(cells);
  if (names.every((name) => name === column('lastRequest') || name === column('updatedAt'))) {
    const isRecent = names.every((name) => Math.abs(Number(cells[name]) - Number(row[name])) < TIME_PRECISION);
    return isRecent ? row : transaction.update(table, row, cells);
  }
  if (!isCount) return transaction.update(table, row, cells);
  // A quota is exact. As with the other rate limits, each side of a partition allows a key its whole rate.
  return transaction.update(table, row, cells, names.includes(column('remaining')) ? 'cluster' : 'node');
}
