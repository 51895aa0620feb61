// The stored requests, and this tab's copy of them.
//
// A confirmed write stays for a while, without its body. A feed that reconnects asks its node for these writes, and
// shows their changes until the node has them.

import type { Change, QueuedRequest, Reply } from './api.ts';
import { Database } from './database.ts';
import { type Outgoing, noReply } from './http.ts';
import { Listeners } from './observable.ts';

const DAY_MS = 86_400_000;
/** Every new connection asks for each of these writes, so the number is a trade between its cost and the lag that is hidden. */
const MAX_CONFIRMED = 500;
/** A write whose feed is never live again stays for this long. */
const MAX_UNSEEN_MS = 7 * DAY_MS;
/** A batch that nodes have lacked for this long counts as lost, as after the restore of a snapshot. */
const LOST_AFTER_MS = 600_000;
/** A hidden tab runs its timers once a minute. In a longer gap the device was asleep. */
const MAX_GAP_MS = 60_000;
/** How long a page waits for the notice with a response's body, before it gets only the stored status. */
const NOTICE_MS = 1000;
const DISCARDED = 'The request was discarded.';

export interface Write extends QueuedRequest, Outgoing {
  /** The primary key, which the database assigns. */
  order: number;
  state: 'waiting' | 'confirmed' | 'rejected';
  changes: Change[];
  /** The time of the first attempt that may have had an effect. */
  sentAt?: number;
  retryAt?: number;
  confirmedAt?: number;
  batch?: string;
  /** For how long nodes have been seen to lack the batch, and when that was last counted. */
  missedMs?: number;
  missedAt?: number;
  /** Marks a write that has bypassed the outbox. `after` is a batch that its node is known to have had. */
  direct?: { after?: string };
}

/** A lost write is not shown, awaited or required any more. */
export const isLost = (write: Write): boolean => (write.missedMs ?? 0) >= LOST_AFTER_MS;

const isOutboxBatch = (write: Write): boolean => Boolean(write.batch) && !write.direct;

/** Tells other tabs that a write has changed. The body of a 2xx response is passed on, and never stored. */
export interface Notice {
  order: number;
  id: string;
  reply?: Reply;
}

export class Writes {
  readonly database: Database;
  readonly changed = new Listeners<void>();
  #byOrder = new Map<number, Write>();
  #sorted?: Write[];
  /** Updates that a full store has refused. They replace the stored records in this tab, so that the outbox can drain. */
  #unsaved = new Map<number, Write>();
  #awaited = new Map<string, (reply: Reply) => void>();
  #announce: (notice: Notice) => void;

  constructor(name: string, announce: (notice: Notice) => void) {
    this.database = new Database(name, () => this.#byOrder.values());
    this.#announce = announce;
  }

  /** All writes, oldest first. */
  all(): Write[] {
    return (this.#sorted ??= [...this.#byOrder.values()].sort((a, b) => a.order - b.order));
  }

  inState(state: Write['state']): Write[] {
    return this.all().filter((write) => write.state === state);
  }

  async load(): Promise<void> {
    const stored: Write[] = await this.database.run('writes', 'readonly', (store) => store.getAll());
    this.#byOrder = new Map(stored.map((write) => [write.order, write]));
    this.#sorted = undefined;
    this.changed.emit();
  }

  /** Takes over what another tab has changed. */
  async refresh(notice: Notice): Promise<void> {
    const write = await this.database.run('writes', 'readonly', (store) => store.get(notice.order));
    this.#unsaved.delete(notice.order);
    this.#apply(notice, write);
  }

  /** The final reply to a request. */
  response(id: string): Promise<Reply> {
    return new Promise((resolve) => this.#awaited.set(id, resolve));
  }

  /** Stores a write after all others. `replaced` is removed in the same transaction. */
  async add(write: Omit<Write, 'order'>, replaced?: Write): Promise<void> {
    const insert = () =>
      this.database.run('writes', 'readwrite', (store) => {
        if (replaced) store.delete(replaced.order);
        return store.add(write);
      });
    const key = await insert().catch(async (error) => {
      if (error?.name !== 'QuotaExceededError') throw error;
      // A node has the rows too, but only this browser has the request.
      await this.database.run('feeds', 'readwrite', (store) => store.clear());
      return insert();
    });
    const order = key as number;
    if (replaced) this.#forget(replaced);
    this.#publish({ order, id: write.id }, { ...write, order });
  }

  /** The next request to send. It comes from the database, because another tab's notice may be on its way. */
  async next(): Promise<Write | undefined> {
    const count = this.#unsaved.size + 1;
    const keys = await this.database.run('writes', 'readonly', (store) => store.index('state').getAllKeys('waiting', count));
    const first = (keys as number[]).find((key) => (this.#unsaved.get(key)?.state ?? 'waiting') === 'waiting');
    for (const { order, id } of this.inState('waiting')) {
      if (order >= (first ?? Infinity)) break;
      await this.#recover({ order, id });
    }
    if (first === undefined) return undefined;
    const write = this.#unsaved.get(first) ?? (await this.database.run('writes', 'readonly', (store) => store.get(first)));
    return write?.state === 'waiting' ? write : this.next();
  }

  /** The latest batch that implies all confirmed writes of the outbox. */
  async lastBatch(): Promise<string | undefined> {
    const known = new Map(this.inState('confirmed').map((write) => [write.order, write]));
    await this.database.run('writes', 'readonly', (store) => {
      const request = store.index('state').openCursor('confirmed', 'prev');
      request.onsuccess = () => {
        const cursor = request.result;
        if (!cursor) return;
        if (!known.has(cursor.value.order)) known.set(cursor.value.order, cursor.value);
        if (!isOutboxBatch(cursor.value)) cursor.continue();
      };
      return request;
    });
    const writes = [...known.values()].sort((a, b) => a.order - b.order);
    const batchOf = (write?: Write) => (write && !isLost(write) ? write.batch : undefined);
    let batch = batchOf(writes.filter(isOutboxBatch).pop());
    for (const write of writes) {
      if (write.direct && write.direct.after === batch) batch = batchOf(write);
    }
    return batch;
  }

  /** Counts the time from `since` until now, in which a node has lacked these batches. */
  async countMissing(batches: string[], since: number): Promise<void> {
    const now = Date.now();
    const wanted = new Set<string | undefined>(batches);
    const missing = this.inState('confirmed').filter((write) => wanted.has(write.batch));
    if (!missing.length) return;
    for (const write of missing) {
      // Several feeds and the sender can report the same time.
      const start = Math.max(since, now - MAX_GAP_MS, Math.min(write.missedAt ?? 0, now));
      write.missedMs = (write.missedMs ?? 0) + Math.max(now - start, 0);
      write.missedAt = now;
    }
    const save = (store: IDBObjectStore, write: Write) => {
      const request = store.get(write.order);
      request.onsuccess = () => request.result && (request.result.missedMs ?? 0) < (write.missedMs ?? 0) && store.put(write);
      return request;
    };
    // Without room in the store, only this tab keeps the count.
    await this.database.run('writes', 'readwrite', (store) => missing.map((write) => save(store, write))[0]).catch(() => {});
    const lost = missing.filter(isLost);
    for (const { order, id } of lost) this.#announce({ order, id });
    if (lost.length) this.changed.emit();
  }

  /** Replaces a waiting write. Returns false if it has been discarded or finished meanwhile. */
  async update(write: Write, reply?: Reply): Promise<boolean> {
    const { order, id } = write;
    try {
      const before: Write | undefined = await this.database.run('writes', 'readwrite', (store) => {
        const request = store.get(order);
        request.onsuccess = () => request.result?.state === 'waiting' && store.put(write);
        return request;
      });
      if (before?.state !== 'waiting') {
        await this.refresh({ order, id });
        return false;
      }
      this.#unsaved.delete(order);
      this.#publish({ order, id, reply }, write);
    } catch {
      this.#unsaved.set(order, write);
      this.#apply({ order, id, reply }, write);
      if (write.state === 'confirmed') {
        // A repeat after a reload could undo a later request.
        await this.database.run('writes', 'readwrite', (store) => store.delete(order));
        this.#announce({ order, id, reply });
      }
    }
    return true;
  }

  discard(write: Write): Promise<void> {
    return this.#delete([write], noReply(DISCARDED));
  }

  /** Deletes old confirmed writes. `isSeen` says whether the feeds that a write changes have included it. */
  async prune(isSeen: (write: Write) => boolean): Promise<void> {
    const confirmed = this.inState('confirmed').reverse();
    const old = confirmed.filter((write, index) => {
      const age = Date.now() - (write.confirmedAt ?? 0);
      return age > MAX_UNSEEN_MS || ((index >= MAX_CONFIRMED || age > DAY_MS) && (isLost(write) || isSeen(write)));
    });
    await this.#delete(old);
  }

  /** Deletes what a node can send again: the rows of the feeds, and the changes of confirmed writes. */
  async forgetRows(): Promise<void> {
    await Promise.all([this.database.run('feeds', 'readwrite', (store) => store.clear()), this.#delete(this.inState('confirmed'))]);
  }

  /** Takes over a change whose notice is late, or lost because its tab was closed. */
  async #recover(notice: Notice): Promise<void> {
    await this.refresh(notice);
    const write = this.#byOrder.get(notice.order);
    if (write?.state === 'waiting') return;
    setTimeout(() => this.#resolve(notice.id, write?.reply ?? noReply(DISCARDED)), NOTICE_MS);
  }

  async #delete(writes: Write[], reply?: Reply): Promise<void> {
    if (!writes.length) return;
    await this.database.run('writes', 'readwrite', (store) => writes.map((write) => store.delete(write.order))[0]);
    for (const write of writes) this.#forget(write, reply);
  }

  #forget({ order, id }: Write, reply?: Reply): void {
    this.#unsaved.delete(order);
    this.#publish({ order, id, reply });
  }

  #publish(notice: Notice, write?: Write): void {
    this.#apply(notice, write);
    this.#announce(notice);
  }

  #apply({ order, id, reply }: Notice, write?: Write): void {
    if (write) this.#byOrder.set(order, write);
    else this.#byOrder.delete(order);
    this.#sorted = undefined;
    this.changed.emit();
    if (reply) this.#resolve(id, reply);
  }

  #resolve(id: string, reply: Reply): void {
    this.#awaited.get(id)?.(reply);
    this.#awaited.delete(id);
  }
}
