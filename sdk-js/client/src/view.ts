// Puts the optimistic changes on top of a mirror.

import type { Change, Key, Row, Snapshot, Value } from './api.ts';
import { type Mirror, keyText, valueId } from './mirror.ts';
import { OrderedRows } from './ordered-rows.ts';
import { type Write, isLost } from './writes.ts';

interface Edit {
  change: Change;
  write: Write;
  isIncluded: boolean;
}

/** How the rows of a query, or of the followed values, are identified. */
interface Identity {
  ofRow(row: Row): string;
  ofKey(key: Key, change: Change): string;
}

type View = Pick<Snapshot, 'rows' | 'results' | 'values' | 'waiting'>;

export const isIncluded = (mirror: Mirror, write: Write): boolean =>
  write.state === 'confirmed' && (!write.batch || mirror.included.has(write.batch));

export function view(feed: string, mirror: Mirror, writes: Write[]): View {
  const edits = writes
    .filter((write) => write.state !== 'rejected' && !isLost(write))
    .flatMap((write) => write.changes.map((change) => ({ change, write, isIncluded: isIncluded(mirror, write) })))
    .filter(({ change }) => change.feed === feed);
  const waiting = new Set<object>();

  const queryEdits = edits.filter(({ change }) => !change.isValue);
  const count = queryEdits.reduce((most, { change }) => Math.max(most, (change.query ?? 0) + 1), mirror.results.length);
  const results = Array.from({ length: count }, (_, query) => {
    const own = queryEdits.filter(({ change }) => (change.query ?? 0) === query);
    const { rows = [], key = own.find(({ change }) => change.key)?.change.key ?? 'id' } = mirror.results[query] ?? {};
    let unnamed = 0;
    // Rows without the column are all different.
    const ofRow = (row: Row) => keyText(row[key]) ?? `#${unnamed++}`;
    return overlay(rows, own, { ofRow, ofKey: keyText }, waiting);
  });

  const sorted = [...mirror.values.values()].sort(compareValues);
  const valueEdits = edits.filter(({ change }) => change.isValue);
  const identity: Identity = { ofRow: valueId, ofKey: (field, { row }) => valueId({ ...row, field }) };
  const values = overlay(sorted, valueEdits, identity, waiting) as Value[];
  return { rows: results[0] ?? [], results, values, waiting };
}

function compareValues(a: Value, b: Value): number {
  for (const name of ['key', 'family', 'position', 'field'] as const) {
    const left = a[name] ?? '';
    const right = b[name] ?? '';
    if (left < right) return -1;
    if (left > right) return 1;
  }
  return 0;
}

function overlay(base: Row[], edits: Edit[], identity: Identity, waiting: Set<object>): Row[] {
  if (edits.every((edit) => edit.isIncluded)) return base;
  const rows = new OrderedRows();
  for (const [index, row] of base.entries()) {
    const id = identity.ofRow(row);
    // A query without a key may repeat a value, and must lose no row.
    rows.set(rows.get(id) ? `${id}#${index}` : id, row);
  }
  const ids = edits.map(({ change }) => (change.row ? identity.ofRow(change.row) : identity.ofKey(change.removed as Key, change)));
  const lastIncluded = new Map<string, number>();
  for (const [index, edit] of edits.entries()) if (edit.isIncluded) lastIncluded.set(ids[index], index);

  for (const [index, { change, write }] of edits.entries()) {
    const id = ids[index];
    // A node can have a later write without an earlier one. Its row is then newer than both changes.
    if (index <= (lastIncluded.get(id) ?? -1)) continue;
    if (change.action === 'remove') {
      rows.delete(id);
    } else if (change.action === 'put' || rows.get(id)) {
      const row = { ...rows.get(id), ...change.row };
      if (write.state === 'waiting') waiting.add(row);
      rows.set(id, row);
      place(rows, id, change, identity);
    }
  }
  return rows.toArray();
}

function place(rows: OrderedRows, id: string, change: Change, identity: Identity): void {
  if (change.before !== undefined) rows.moveBefore(id, identity.ofKey(change.before, change));
  else if (change.behind !== undefined) rows.moveBehind(id, identity.ofKey(change.behind, change));
  else if (change.first) rows.moveFirst(id);
}
