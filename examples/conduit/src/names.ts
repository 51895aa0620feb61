// User names, e-mail addresses and slugs are unique in the whole cluster.

import { claims, sql, turn } from '@numax/sdk';
import { ApiError } from './input.ts';

/** Finds the record that has a name. The records are the only list of names, so a changed or deleted record frees its name. */
const HOLDER: Record<string, string> = {
  username: 'SELECT id FROM users WHERE handle = ?',
  email: 'SELECT id FROM users WHERE email = ?',
  slug: 'SELECT id FROM articles WHERE slug = ? AND author NOT NULL',
};

/** Locks a name in lower case, and returns whether another owner has it. */
export function isTaken(owner: string, field: string, name: string): boolean {
  turn.lock(`${field}:${name}`);
  // Earlier versions of this app claimed their names. A claim counts until its owner changes the name.
  const holders = [sql<{ id: string }>(HOLDER[field], name)[0]?.id, claims.owner(`${field}:${name}`)];
  return holders.some((holder) => holder && holder !== owner);
}

/** Locks the names, and refuses those of other owners. Write them to the owner's record in the same turn. */
export function lockNames(owner: string, names: Record<string, string>, current: Record<string, string | null> = {}): void {
  const wanted = Object.entries(names).map(([field, name]) => [field, name.toLowerCase()]);
  turn.lock(wanted.map(([field, name]) => `${field}:${name}`));
  for (const [field, name] of wanted) {
    if (isTaken(owner, field, name)) throw new ApiError(409, field, 'has already been taken');
    if (current[field]) claims.release(`${field}:${current[field].toLowerCase()}`, owner);
  }
}
