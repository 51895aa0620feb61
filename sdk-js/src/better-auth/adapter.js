// Better Auth's database adapter. The documentation is in ../better-auth.d.ts.

import { createAdapterFactory } from 'better-auth/adapters';
import { APIError } from 'better-auth/api';
import { getAuthTables } from 'better-auth/db';
import { NumaxError, report } from '../errors.js';
import { API_KEY, updateApiKey } from './api-keys.js';
import { conditionOf, equalTo, sortable } from './query.js';
import { INSERTED, columnFor, fromCell, tablesOf, toCell } from './tables.js';
import { waitIfNew } from './tokens.js';
import { UniqueViolation, atomically, nextSerialId, optimistically } from './transaction.js';

/** @import { BetterAuthOptions, DBAdapter, Where } from 'better-auth' */
/** @import { CustomAdapter } from 'better-auth/adapters' */
/** @import { Row, Table } from './tables.js' */
/** @import { Transaction } from './transaction.js' */
/** @typedef {{ model: string, modelKey?: string, where?: Where[] }} Target */
/** @typedef {APIError & { getResponse(): Response }} Failure An error of the host. */

/** How many rows `deleteMany` reads and removes at a time. Outside a transaction, each such part is a turn of its own. */
const REMOVED_AT_ONCE = 200;

/** @type {(options: BetterAuthOptions, prefix?: string) => Map<string, Table>} */
export const tablesFor = (options, prefix = 'auth') => tablesOf(getAuthTables(options), prefix, options.advanced?.database?.generateId === 'serial');

/**
 * Better Auth passes an `APIError` on, and replaces any other error with a status of its own choice, such as 422.
 * @param {NumaxError} error
 */
function toApiError(error) {
  report(error);
  const status = /** @type {400 | 403 | 429 | 500 | 503} */ (error.status);
  const [body, headers] = [{ message: error.publicMessage, code: error.code.toUpperCase() }, status === 503 ? { 'retry-after': '1' } : undefined];
  // Hono asks an error for its response.
  return Object.assign(new APIError(status, body, headers), { cause: error, getResponse: () => Response.json(body, { status, headers }) });
}

/** @type {(table: Table, data: object) => Row} */
const toRow = (table, data) =>
  Object.fromEntries(Object.entries(data).map(([field, value]) => [columnFor(table, field).name, toCell(columnFor(table, field), value)]));

/** @type {(table: Table, row: Row | undefined, fields?: string[]) => any} */
function fromRow(table, row, fields) {
  const columns = [...table.columns].filter(([field]) => !fields?.length || fields.includes(field));
  return row ? Object.fromEntries(columns.map(([field, column]) => [field, fromCell(column, row[column.name])])) : null;
}

/**
 * The operations, on names and values as Better Auth's factory has prepared them.
 * @param {Map<string, Table>} tables
 * @param {<T>(work: (transaction: Transaction) => T) => T} run
 * @param {string[]} chosenIds
 * @param {{ getDefaultModelName(model: string): string, getFieldName(field: { model: string, field: string }): string }} names
 * @returns {CustomAdapter}
 */
function operations(tables, run, chosenIds, { getDefaultModelName, getFieldName }) {
  /** @param {Target} target */
  async function open({ model, modelKey = getDefaultModelName(model), where }) {
    const table = /** @type {Table} */ (tables.get(modelKey));
    /** @type {(field: string) => string} */
    const fieldName = (field) => getFieldName({ model: modelKey, field });
    const token = modelKey === 'session' && where?.find(({ field, operator }) => field === fieldName('token') && operator === 'eq');
    if (token) await waitIfNew(token.value, () => run((transaction) => transaction.count(table, conditionOf(table, [token])) > 0));
    const condition = conditionOf(table, where);
    /** @type {(transaction: Transaction) => Row | undefined} */
    const first = (transaction) => transaction.select(table, condition, { limit: 1 })[0];
    return { table, condition, first, fieldName, modelKey };
  }

  /** @type {(modelKey: string, field: string) => string} */
  const columnName = (modelKey, field) => columnFor(/** @type {Table} */ (tables.get(modelKey)), getFieldName({ model: modelKey, field })).name;

  /** @type {(table: Table, cells: Row) => boolean} */
  const setsPassword = (table, cells) => table === tables.get('account') && Boolean(cells[columnName('account', 'password')]);

  /**
   * Removes the reset links of an account's user. Identifiers are hashed, so this also removes the user's other tokens, such as a
   * sign-in that waits for its second factor.
   * @type {(transaction: Transaction, account: Row) => void}
   */
  function endTokens(transaction, account) {
    const table = tables.get('verification');
    if (!table) return;
    const ofUser = equalTo([[columnName('verification', 'value'), account[columnName('account', 'userId')]]]);
    transaction.remove(table, transaction.select(table, ofUser));
  }

  /** @type {(transaction: Transaction, table: Table, row: Row, cells: Row) => Row} */
  function updateRow(transaction, table, row, cells) {
    if (!setsPassword(table, cells)) return transaction.update(table, row, cells);
    endTokens(transaction, row);
    // With the account's lock, a reset sees every earlier one, which may have ended its link.
    return transaction.update(table, row, cells, transaction.usesToken ? 'cluster' : undefined);
  }

  return {
    async create({ data, ...target }) {
      const { table } = await open(target);
      const cells = toRow(table, data);
      const isChosenId = typeof cells.id === 'string' && chosenIds.includes(cells.id);
      cells.id ??= table.hasSerialIds ? nextSerialId(table) : crypto.randomUUID();
      return fromRow(table, run((transaction) => {
        if (setsPassword(table, cells)) endTokens(transaction, cells);
        return transaction.insert(table, cells, isChosenId);
      }));
    },
    async findOne({ select, ...target }) {
      const { table, first, fieldName } = await open(target);
      return fromRow(table, run(first), select?.map(fieldName));
    },
    async findMany({ select, sortBy, limit, offset, ...target }) {
      const { table, condition, fieldName } = await open(target);
      const direction = sortBy?.direction === 'desc' ? 'DESC' : 'ASC';
      // With `+`, SQLite uses the index of a condition instead of reading the whole table in order.
      const byAge = target.where?.length ? `+${INSERTED}` : INSERTED;
      const order = [...(sortBy ? [sortable(table, columnFor(table, fieldName(sortBy.field)))] : []), byAge];
      const page = { orderBy: order.map((column) => `${column} ${direction}`).join(', '), limit, offset };
      return run((transaction) => transaction.select(table, condition, page)).map((row) => fromRow(table, row, select?.map(fieldName)));
    },
    async count(target) {
      const { table, condition } = await open(target);
      return run((transaction) => transaction.count(table, condition));
    },
    async update({ update, ...target }) {
      const { table, first, fieldName, modelKey } = await open(target);
      return fromRow(table, run((transaction) => {
        const row = first(transaction);
        if (!row) return undefined;
        const cells = toRow(table, Object(update));
        if (modelKey === API_KEY) return updateApiKey(transaction, { table, fieldName }, row, cells, false);
        return updateRow(transaction, table, row, cells);
      }));
    },
    async updateMany({ update, ...target }) {
      const { table, condition } = await open(target);
      const cells = toRow(table, update);
      return run((transaction) => transaction.select(table, condition).map((row) => updateRow(transaction, table, row, cells)).length);
    },
    async incrementOne({ increment, set = {}, ...target }) {
      const { table, first, fieldName, modelKey } = await open(target);
      return fromRow(table, run((transaction) => {
        const row = first(transaction);
        if (!row) return undefined;
        const sums = Object.entries(increment).map(([field, by]) => [field, Number(row[columnFor(table, field).name]) + by]);
        const cells = toRow(table, { ...set, ...Object.fromEntries(sums) });
        if (modelKey === API_KEY) return updateApiKey(transaction, { table, fieldName }, row, cells, true);
        return transaction.update(table, row, cells, 'cluster');
      }));
    },
    async consumeOne(target) {
      const { table, first, modelKey } = await open(target);
      return fromRow(table, run((transaction) => {
        const row = first(transaction);
        if (!row) return undefined;
        transaction.remove(table, [row], true);
        if (modelKey === 'verification') transaction.usesToken = true;
        return row;
      }));
    },
    async delete(target) {
      // Without a condition, only `deleteMany` removes all rows.
      if (target.where.length > 0) await this.deleteMany(target);
    },
    async deleteMany(target) {
      const { table, condition } = await open(target);
      for (let total = 0; ; ) {
        const removed = run((transaction) => {
          const rows = transaction.select(table, condition, { limit: REMOVED_AT_ONCE });
          transaction.remove(table, rows);
          return rows.length;
        });
        total += removed;
        if (removed < REMOVED_AT_ONCE) return total;
      }
    },
  };
}

/**
 * @param {BetterAuthOptions} options
 * @param {string | undefined} prefix
 * @param {(failure: Failure | UniqueViolation) => void} [onFailure]
 * @returns {DBAdapter}
 */
export function createAdapter(options, prefix, onFailure) {
  const tables = tablesFor(options, prefix);
  /**
   * The ids that the callers of running `create` calls have chosen. The factory does not tell these from random ones.
   * @type {string[]}
   */
  const chosenIds = [];

  /** @type {(error: unknown) => never} */
  function fail(error) {
    if (error instanceof UniqueViolation) onFailure?.(error);
    if (!(error instanceof NumaxError)) throw error;
    const failure = toApiError(error);
    onFailure?.(failure);
    throw failure;
  }

  /** @type {DBAdapter['transaction']} */
  function transaction(callback) {
    return optimistically(async (open) => {
      let isOpen = true;
      try {
        // Work that outlives its transaction commits by itself.
        return await callback(build((work) => (isOpen ? work(open) : atomically(work)), false));
      } finally {
        isOpen = false;
      }
    }).catch(fail);
  }

  /** @type {(run: <T>(work: (transaction: Transaction) => T) => T, isOutermost: boolean) => DBAdapter} */
  function build(run, isOutermost) {
    const adapter = createAdapterFactory({
      config: { adapterId: 'numax', adapterName: 'numax', transaction: isOutermost && transaction },
      adapter(names) {
        const all = operations(tables, run, chosenIds, names);
        const guarded = Object.entries(all).map(([name, operation]) => [name, (/** @type {any} */ call) => operation.call(all, call).catch(fail)]);
        return /** @type {CustomAdapter} */ (Object.fromEntries(guarded));
      },
    })(options);
    const { create } = adapter;
    adapter.create = async (call) => {
      const id = String(call.data.id);
      chosenIds.push(id);
      return /** @type {any} */ (create(call).finally(() => chosenIds.splice(chosenIds.indexOf(id), 1)));
    };
    return adapter;
  }

  return build(atomically, true);
}
