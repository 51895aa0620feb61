// What a node has sent on one connection.

import type { Row, Value } from './api.ts';

export interface Result {
  key?: string;
  rows: Row[];
}

/** A feed's data without optimistic changes. This is what the browser stores. */
export interface Mirror {
  results: Result[];
  values: Map<string, Value>;
  /** The batches of this client's writes that the data includes. */
  included: Set<string>;
  /** The batches that the node lacked when the data was first shown. The next connection does not wait for them again. */
  overdue: string[];
}

export interface FeedEvent {
  begin?: boolean;
  ready?: boolean;
  rows?: Value[];
  query?: number;
  key?: string;
  result?: Row[];
  removed?: unknown[];
  put?: { index: number; row: Row }[];
  includes?: string;
  topic?: string;
  missed?: boolean;
}

export const emptyMirror = (): Mirror => ({ results: [], values: new Map(), included: new Set(), overdue: [] });

/** Keys are compared by their JSON text, so the number 1 and the string "1" differ. */
export const keyText = (key: unknown): string => JSON.stringify(key);

export const valueId = ({ family, key, field }: Row): string => keyText([family, key, field]);

/** Applies an event, and returns whether it was about the data. Arrays and rows are replaced, and never changed. */
export function applyEvent(mirror: Mirror, event: FeedEvent): boolean {
  const { begin, rows, query, includes } = event;
  if (begin) mirror.values = new Map();
  for (const row of rows ?? []) {
    if (row.value === null) mirror.values.delete(valueId(row));
    else mirror.values.set(valueId(row), row);
  }
  if (query !== undefined) {
    mirror.results[query] = event.result ? { key: event.key, rows: event.result } : applyDifference(mirror.results[query], event);
  }
  if (includes !== undefined) mirror.included.add(includes);
  return Boolean(begin || rows || event.ready) || query !== undefined || includes !== undefined;
}

function applyDifference({ key = '', rows }: Result, { removed = [], put = [] }: FeedEvent): Result {
  const dropped = new Set([...removed, ...put.map(({ row }) => row[key])].map(keyText));
  const kept = rows.filter((row) => !dropped.has(keyText(row[key])));
  for (const { index, row } of put) kept.splice(index, 0, row);
  return { key, rows: kept };
}
