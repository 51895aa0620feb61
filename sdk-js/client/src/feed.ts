// A feed's state: which mirror is shown, when to reconnect, and when to store the rows.

import type { Change, Feed, Key, Message, Place, Row, Snapshot, Target, ValueId } from './api.ts';
import { backoff } from './backoff.ts';
import { Connection } from './connection.ts';
import { findRefusal } from './http.ts';
import { type Mirror, emptyMirror } from './mirror.ts';
import { Listeners, Observable } from './observable.ts';
import { isIncluded, view } from './view.ts';
import { type Write, type Writes, isLost } from './writes.ts';

/** React ends and repeats subscriptions at once. The connection outlasts that. */
const LINGER_MS = 1000;
const SAVE_EVERY_MS = 1000;
/** A connection that ends sooner counts as a failure, so that a failing module is not called in a tight loop. */
const STABLE_MS = 2000;
const REVOKED = [403, 404, 410];

export interface FeedContext {
  writes: Writes;
  /** The feeds that have a subscriber or a listener. */
  running: Set<LiveFeed>;
  credentials?: RequestCredentials;
  isActive(): boolean;
  withUser(url: string): string;
  becameLive(): void;
  saved(): void;
}

export class LiveFeed implements Feed {
  readonly url: string;
  state: Snapshot['state'] = 'connecting';
  #context: FeedContext;
  #error?: Snapshot['error'];
  #shown?: Mirror;
  #connection?: Connection;
  #users = 0;
  #hasNoStoredRows = false;
  #failures = 0;
  #stalls = 0;
  #liveSince?: number;
  /** Counts the calls of `#disconnect`, so that an asynchronous step can tell that it is outdated. */
  #generation = 0;
  #reconnectTimer?: ReturnType<typeof setTimeout>;
  #lingerTimer?: ReturnType<typeof setTimeout>;
  #saveTimer?: ReturnType<typeof setTimeout>;
  #messages = new Listeners<Message>();
  #snapshot = new Observable<Snapshot>(() => ({
    state: this.state,
    error: this.#error,
    loaded: this.#shown !== undefined,
    lagging: this.state === 'live' && Boolean(this.#connection?.missing().length),
    ...view(this.url, this.#shown ?? emptyMirror(), this.#visibleWrites()),
  }));

  constructor(url: string, context: FeedContext) {
    this.url = url;
    this.#context = context;
  }

  get = this.#snapshot.get;
  subscribe = (subscriber: (snapshot: Snapshot) => void): (() => void) => this.#use(this.#snapshot.subscribe(subscriber));
  listen = (listener: (message: Message) => void): (() => void) => this.#use(this.#messages.add(listener));

  put = (row: Row, options?: Target & Place): Change => ({ ...options, feed: this.url, action: 'put', row });
  update = (row: Row, options?: Target & Place): Change => ({ ...options, feed: this.url, action: 'update', row });
  remove = (removed: Key, options?: Target): Change => ({ ...options, feed: this.url, action: 'remove', removed });
  putValue = (row: ValueId, place?: Place): Change => ({ ...this.put(row, place), isValue: true });
  updateValue = (row: ValueId, place?: Place): Change => ({ ...this.update(row, place), isValue: true });
  removeValue = (row: ValueId): Change => ({ ...this.putValue(row), action: 'remove' });

  includes(write: Write): boolean {
    return this.#shown !== undefined && isIncluded(this.#shown, write);
  }

  writesChanged(): void {
    this.#connection?.ask();
    this.#snapshot.changed();
  }

  /** Ends the connection as if it had failed. */
  drop(): void {
    if (this.#connection) void this.#closed(this.#connection, 0, '');
  }

  /** Connects now, if the feed is in this state. */
  reconnectIf(state: Snapshot['state']): void {
    if (this.state === state && !this.#connection && this.#context.running.has(this)) void this.#start();
  }

  /** Closes the feed, and forgets its rows. */
  shut(error?: Snapshot['error']): void {
    this.#disconnect();
    this.#shown = undefined;
    this.#hasNoStoredRows = false;
    this.#setState('closed', error);
  }

  /** Stores the rows, if they have changed. Without room they are only missing after a reload. */
  save(): void {
    if (this.#saveTimer === undefined) return;
    clearTimeout(this.#saveTimer);
    this.#saveTimer = undefined;
    if (!this.#shown) return;
    const { included } = this.#shown;
    const known = new Set(this.#batches());
    for (const batch of included) if (!known.has(batch)) included.delete(batch);
    const record = { ...this.#shown, savedAt: Date.now() };
    this.#context.writes.database.run('feeds', 'readwrite', (store) => store.put(record, this.url)).then(this.#context.saved, () => {});
  }

  #use(remove: () => void): () => void {
    const { running } = this.#context;
    this.#users += 1;
    clearTimeout(this.#lingerTimer);
    if (!running.has(this)) {
      running.add(this);
      void this.#start();
    }
    let isRemoved = false;
    return () => {
      if (isRemoved) return;
      isRemoved = true;
      remove();
      this.#users -= 1;
      if (this.#users === 0) this.#lingerTimer = setTimeout(() => this.#stop(), LINGER_MS);
    };
  }

  #stop(): void {
    this.#context.running.delete(this);
    this.save();
    this.#disconnect();
    this.#setState('connecting');
  }

  async #start(): Promise<void> {
    if (!this.#context.isActive()) return this.shut(this.#error);
    const generation = this.#disconnect();
    if (this.state === 'closed') this.#setState('connecting');
    if (!this.#shown) {
      const stored = await this.#context.writes.database.run('feeds', 'readonly', (store) => store.get(this.url)).catch(() => undefined);
      if (generation !== this.#generation) return;
      this.#shown = stored;
      this.#hasNoStoredRows = !stored;
      this.#snapshot.changed();
    }
    if (generation === this.#generation) this.#connect();
  }

  #connect(): void {
    const connection: Connection = new Connection(this.#context.withUser(this.url), {
      batches: () => this.#batches(),
      overdue: this.#shown?.overdue.filter((batch) => !this.#shown?.included.has(batch)) ?? [],
      stalls: this.#stalls,
      data: () => this.#show(connection.mirror),
      lagged: () => this.#snapshot.changed(),
      lacked: (batches, since) => void this.#context.writes.countMissing(batches, since),
      message: (message) => this.#messages.emit(message),
      closed: (code, reason) => void this.#closed(connection, code, reason),
    });
    this.#connection = connection;
  }

  #batches(): string[] {
    return this.#context.writes.inState('confirmed').flatMap((write) => (write.batch && !isLost(write) ? write.batch : []));
  }

  #visibleWrites(): Write[] {
    const { writes, isActive } = this.#context;
    if (!isActive()) return [];
    // Without the rows, nothing says which confirmed changes are long outdated.
    return this.#shown || this.#hasNoStoredRows ? writes.all() : writes.inState('waiting');
  }

  #show(mirror: Mirror): void {
    // A shallow copy, because the connection replaces its values when the node starts over.
    this.#shown = { ...mirror };
    this.#saveTimer ??= setTimeout(() => this.save(), SAVE_EVERY_MS);
    const wasLive = this.state === 'live';
    this.#setState('live');
    if (wasLive) return;
    // Messages are not replayed.
    if (this.#liveSince !== undefined) this.#messages.emit({ missed: true });
    this.#liveSince = Date.now();
    this.#stalls = 0;
    this.#context.becameLive();
  }

  async #closed(connection: Connection, code: number, reason: string): Promise<void> {
    if (code >= 4400 && code < 4500) return this.#refused({ status: code - 4000, reason });
    if (this.state === 'live' && Date.now() - (this.#liveSince ?? 0) > STABLE_MS) this.#failures = 0;
    if (code === 0 && connection.hasOpened && this.state !== 'live') this.#stalls += 1;
    const generation = this.#disconnect();
    this.#setState('offline', this.#error);
    if (!connection.hasOpened && code !== 0) {
      const refusal = await findRefusal(this.#context.withUser(this.url), this.#context.credentials);
      if (generation !== this.#generation) return;
      // A 404 can come from a node that does not run the module yet, so the feed keeps trying.
      if (refusal && [401, 403, 410].includes(refusal.status)) return this.#refused(refusal);
      this.#setState('offline', refusal);
    }
    if (generation === this.#generation) this.#reconnectTimer = setTimeout(() => this.#start(), backoff(++this.#failures));
  }

  #refused(error: NonNullable<Snapshot['error']>): void {
    if (REVOKED.includes(error.status)) {
      this.#context.writes.database.run('feeds', 'readwrite', (store) => store.delete(this.url)).catch(() => {});
      return this.shut(error);
    }
    this.#disconnect();
    this.#setState('closed', error);
  }

  #disconnect(): number {
    clearTimeout(this.#reconnectTimer);
    this.#connection?.close();
    this.#connection = undefined;
    return ++this.#generation;
  }

  #setState(state: Snapshot['state'], error?: Snapshot['error']): void {
    this.state = state;
    this.#error = error;
    this.#snapshot.changed();
  }
}
