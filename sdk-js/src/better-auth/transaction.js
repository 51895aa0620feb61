// Optimistic transactions. A transaction keeps its writes in memory, and takes no lock while Better Auth's code runs, because that
// code may wait for the network. Its commit takes the locks, checks what they protect, and writes one batch, without any wait.

import { NumaxError } from '../errors.js';
import { map } from '../families.js';
import { id as sortableId } from '../id.js';
import { turn } from '../others.js';
import { count, equalTo, leftovers, oneOf, select } from './query.js';
import { INSERTED } from './tables.js';

/** @import { Page, Sql } from './query.js' */
/** @import { Row, Table } from './tables.js' */
/**
 * @typedef {object} Change
 * @property {Row | null} base the stored row as the transaction first read it; null for an insert
 * @property {Row | null} row the row now; null after a removal
 * @property {Set<string>} written the columns to store
 * @property {Lock} [lock] where the commit locks the row. It then needs the row to be as `base`.
 */
/** @typedef {'cluster' | 'node'} Lock */

/** How often work runs before it gives up. Each repeat means that another transaction has committed in between. */
const MAX_ATTEMPTS = 10;

/** UTF-16 units in the name of a lock, which has at most 1,024 bytes. Longer values share a lock with those that begin alike. */
const MAX_LOCK_NAME = 300;

/** How many leftovers of earlier removals one commit clears in each table. */
const MAX_LEFTOVERS = 20;

/** The percentage of a turn's limits from which removed rows keep their other fields, as leftovers for later commits. */
const FULL = 80;

/** The field that keeps a restore, an undo and an import from bringing a map back. */
const NO_RESTORE = '__nx/no-restore';

/** The error for a value that another row has. */
export class UniqueViolation extends Error {
  /** @param {Table} table @param {string[]} columns */
  constructor(table, columns) {
    const fields = columns.map((column) => `${table.model}.${column}`).join(', ');
    super(`UNIQUE constraint failed: ${fields}`);
    this.name = 'UniqueViolation';
    this.fields = fields;
  }
}

/** @type {(table: Table, columns: string[], row: Row) => string} */
const lockName = (table, columns, row) =>
  `${table.keyPrefix}${columns.map((column) => `${column}=${row[column]}`).join(',')}`.slice(0, MAX_LOCK_NAME).toWellFormed();

/** @type {(columns: string[], row: Row) => Sql} */
const sameAs = (columns, row) => equalTo(columns.map((column) => [column, row[column]]));

/**
 * The unique sets of columns in which a change has taken new values. As in SQL, any number of rows can have NULL.
 * @type {(table: Table, change: Change) => string[][]}
 */
const takenBy = (table, { row, written }) =>
  table.unique.filter((columns) => row && columns.some((name) => written.has(name)) && columns.every((name) => row[name] !== null));

/** @type {(...locks: (Lock | undefined)[]) => Lock | undefined} */
const widest = (...locks) => (locks.includes('cluster') ? 'cluster' : locks.find(Boolean));

export class Transaction {
  /** @type {Map<Table, Map<string, Change>>} */
  #changes = new Map();
  /** Whether this transaction has used a single-use token, and so needs a majority. */
  usesToken = false;
  /** Whether `commit` has taken locks and not released them. */
  holdsLocks = false;

  /** @param {Table} table @param {Sql} condition @param {Page} [page] */
  select(table, condition, page) {
    return select(table, this.#changes.get(table), condition, page);
  }

  /** @param {Table} table @param {Sql} condition */
  count(table, condition) {
    return count(table, this.#changes.get(table), condition);
  }

  /**
   * @param {Table} table
   * @param {Row} cells with `id`
   * @param {boolean} isChosenId whether the caller chose the id, so that another node could choose it too
   */
  insert(table, cells, isChosenId) {
    const blank = Object.fromEntries(Array.from(table.columns.values(), ({ name }) => [name, null]));
    /** @type {Row} */
    const row = { ...blank, ...cells, [INSERTED]: sortableId() };
    if (this.count(table, sameAs(['id'], row)) > 0) throw new UniqueViolation(table, ['id']);
    const earlier = this.#changes.get(table)?.get(String(row.id));
    const lock = isChosenId ? 'cluster' : earlier?.lock;
    this.#record(table, row, { base: earlier?.base ?? null, row, written: new Set(Object.keys(row)), lock });
    return row;
  }

  /**
   * @param {Table} table
   * @param {Row} old the row as `select` has returned it
   * @param {Row} cells
   * @param {Lock} [lock] needed if the new cells depend on the old ones
   */
  update(table, old, cells, lock) {
    if ('id' in cells && cells.id !== old.id) throw new NumaxError('invalid', `the id of a row of ${table.model} cannot change`);
    const change = this.#changeOf(table, old);
    const unique = new Set(table.unique.flat());
    // Writing a unique value again could take it back from a row that has got it on another node.
    const names = Object.keys(cells).filter((name) => name !== 'id' && !(unique.has(name) && cells[name] === old[name]));
    const row = { ...old, ...cells };
    // Without the row's lock, two nodes could each change one column of a unique set, to a combination that neither has checked.
    if (change.base !== null && names.some((name) => unique.has(name))) lock = 'cluster';
    this.#record(table, row, { base: change.base, row, written: new Set([...change.written, ...names]), lock: widest(lock, change.lock) }, names);
    return row;
  }

  /**
   * Removes rows, and treats the rows that refer to them as the schema says.
   * @param {Table} table
   * @param {Row[]} rows as `select` has returned them
   * @param {boolean} [isExclusive] whether only one caller in the cluster may succeed
   */
  remove(table, rows, isExclusive = false) {
    if (rows.length === 0) return;
    const referring = () => table.children.map((child) => ({ ...child, condition: oneOf(child.column.name, rows.map((row) => row[child.parent.name])) }));
    for (const { table: child, onDelete, condition } of referring()) {
      if (['restrict', 'no action'].includes(onDelete) && this.count(child, condition) > 0) {
        throw new Error(`FOREIGN KEY constraint failed: a row of ${child.model} refers to this row of ${table.model}`);
      }
    }
    for (const old of rows) {
      const change = this.#changeOf(table, old);
      this.#record(table, old, { ...change, row: null, lock: isExclusive ? 'cluster' : change.lock });
    }
    for (const { table: child, column, onDelete, condition } of referring()) {
      const found = this.select(child, condition);
      if (onDelete === 'cascade') this.remove(child, found);
      else for (const row of found) this.update(child, row, { [column.name]: null });
    }
  }

  /** @param {Table} table @param {Row} old @returns {Change} */
  #changeOf(table, old) {
    return this.#changes.get(table)?.get(String(old.id)) ?? { base: old, row: old, written: new Set() };
  }

  /** @param {Table} table @param {Row} row @param {Change} change @param {Iterable<string>} names the columns that are new in it */
  #record(table, row, change, names = change.written) {
    for (const columns of takenBy(table, { ...change, written: new Set(names) })) {
      if (this.select(table, sameAs(columns, row), { limit: 2 }).some(({ id }) => id !== row.id)) throw new UniqueViolation(table, columns);
    }
    this.#changes.set(table, (this.#changes.get(table) ?? new Map()).set(String(row.id), change));
  }

  /**
   * For each lock that the commit needs, what must be true under it.
   * @returns {{ name: string, lock: Lock, holds: () => boolean }[]}
   */
  #conditions() {
    /** @type {{ name: string, lock: Lock, holds: () => boolean }[]} */
    const conditions = [];
    for (const [table, changes] of this.#changes) {
      for (const [id, change] of changes) {
        const stored = () => select(table, undefined, sameAs(['id'], { id }))[0] ?? null;
        const isUnchanged = () => JSON.stringify(stored()) === JSON.stringify(change.base);
        if (change.lock) conditions.push({ name: lockName(table, ['id'], { id }), lock: change.lock, holds: isUnchanged });
        const row = change.row ?? {};
        for (const columns of takenBy(table, change)) {
          conditions.push({ name: lockName(table, columns, row), lock: 'cluster', holds: () => this.count(table, sameAs(columns, row)) === 1 });
        }
      }
    }
    return conditions;
  }

  /** Stores the writes and commits the turn. After a conflict it returns false instead, and the turn may keep the locks. */
  commit() {
    if (this.#changes.size === 0) return true;
    const conditions = this.#conditions();
    if (conditions.length > 0) {
      const inCluster = conditions.filter(({ lock }) => lock === 'cluster').map(({ name }) => name);
      if (inCluster.length > 0) turn.lock(inCluster);
      this.holdsLocks = true;
      for (const { name, lock } of conditions) if (lock === 'node') turn.lockHere(name);
      if (!conditions.every(({ holds }) => holds())) return false;
    }
    // No query can follow the first write.
    const garbage = [...this.#changes].flatMap(([table, changes]) => {
      const removed = [...changes].filter(([, { row }]) => row === null).map(([id]) => id);
      const earlier = removed.length > 0 ? leftovers(table, MAX_LEFTOVERS).filter((id) => !changes.has(id)) : [];
      return [...removed, ...earlier].map((id) => map(table.keyPrefix + id));
    });
    try {
      for (const [table, changes] of this.#changes) for (const [id, change] of changes) write(table, id, change);
      for (const fields of garbage) if (turn.usage() < FULL) fields.clear();
    } catch (error) {
      turn.rollback();
      throw error;
    }
    turn.commit();
    this.holdsLocks = false;
    return true;
  }
}

/** @type {(table: Table, id: string, change: Change) => void} */
function write(table, id, { row, written }) {
  const fields = map(table.keyPrefix + id);
  if (row === null) return fields.remove(INSERTED);
  const isInsert = written.has(INSERTED);
  // An earlier row with this id can have left fields.
  if (isInsert) fields.clear();
  // An update also marks a row of an earlier SDK.
  if (!table.isRestorable) fields.set(NO_RESTORE, '1');
  for (const name of written) {
    if (name === 'id') continue;
    if (row[name] !== null) fields.set(name, String(row[name]));
    else if (!isInsert) fields.remove(name);
  }
}

const tooManyConflicts = () => new NumaxError('unavailable', `a transaction of Better Auth had a conflict in each of ${MAX_ATTEMPTS} attempts`);

/**
 * Runs work that cannot wait, and commits it. After a conflict, the work runs again under the locks that it has taken.
 * @template T
 * @param {(transaction: Transaction) => T} work
 * @returns {T}
 */
export function atomically(work) {
  let holdsLocks = false;
  try {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const transaction = new Transaction();
      const result = work(transaction);
      try {
        if (transaction.commit()) return result;
      } finally {
        holdsLocks ||= transaction.holdsLocks;
      }
    }
    throw tooManyConflicts();
  } finally {
    if (holdsLocks) turn.commit();
  }
}

/**
 * Runs work that may wait, and commits it. After a conflict, it releases the locks and runs the work again. The locks have brought
 * the winner's writes to this node, so the work then sees them.
 * @template T
 * @param {(transaction: Transaction) => Promise<T>} work
 * @returns {Promise<T>}
 */
export async function optimistically(work) {
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const transaction = new Transaction();
    const result = await work(transaction);
    try {
      if (transaction.commit()) return result;
    } finally {
      if (transaction.holdsLocks) turn.commit();
    }
  }
  throw tooManyConflicts();
}

/**
 * The next id of a table with serial ids. As with a sequence in SQL, a transaction that fails leaves a gap.
 * @param {Table} table
 */
export function nextSerialId({ keyPrefix }) {
  const [prefix, model] = keyPrefix.split(':');
  const lastIds = map(`${prefix}:serial`);
  turn.lock(`${keyPrefix}serial`);
  const next = String(Number(lastIds.get(model)?.text() ?? 0) + 1);
  lastIds.set(model, next);
  turn.commit();
  return next;
}
