// Writes the columns that a request has given.

import { database } from '@numax/sdk';

/** The names of the columns become part of the statement, so they must not come from the request. */
export type Columns = Record<string, string | null>;

/** Sets only these columns. If `merge` lists all of them, the update needs no majority. */
export function update(table: 'users' | 'articles', id: string, columns: Columns): void {
  const assignments = Object.keys(columns).map((name) => `${name} = ?`).join(', ');
  if (assignments) database.execute(`UPDATE ${table} SET ${assignments} WHERE id = ?`, ...Object.values(columns), id);
}
