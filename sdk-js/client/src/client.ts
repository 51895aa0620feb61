// Joins one user's feeds, outbox and sender, and talks to the app's other tabs.

import type { Change, Client, Feed, Options, Outbox, Reply, Sent } from './api.ts';
import { type FeedContext, LiveFeed } from './feed.ts';
import { type Attempt, type Outgoing, absolute, attempt, prepare, required } from './http.ts';
import { randomId } from './id.ts';
import { createOutbox } from './outbox.ts';
import { Sender, confirmed } from './sender.ts';
import { type Notice, Writes } from './writes.ts';

const REMEMBER_MS = 86_400_000;
const MAX_REQUESTS = 10_000;
const MAX_BODY_BYTES = 1 << 20;
/** A page that puts search text into a feed's URL would otherwise fill the store. */
const MAX_STORED_FEEDS = 100;

/** A message to the other clients with the same name. */
interface Broadcast {
  user?: string;
  signedIn?: boolean;
  notice?: Notice;
}

const ignore = (): void => {};

const storePrefix = (name: string): string => `numax:${JSON.stringify(name)}:`;
const storeOf = ({ name, user }: Options): string => storePrefix(name) + JSON.stringify(user ?? null);

export class BrowserClient implements Client {
  readonly outbox: Outbox;
  #options: Options;
  #writes: Writes;
  #sender: Sender;
  #channel: BroadcastChannel;
  #feedContext: FeedContext;
  #feeds = new Map<string, WeakRef<LiveFeed>>();
  #running = new Set<LiveFeed>();
  #closing = new AbortController();
  #isActive = true;
  #hasAskedToPersist = false;

  constructor(options: Options) {
    const { name, credentials, remember = REMEMBER_MS } = options;
    const storeName = storeOf(options);
    const isActive = () => this.#isActive;
    this.#options = options;
    this.#channel = new BroadcastChannel(`numax:${name}`);
    this.#channel.onmessage = ({ data }) => this.#receive(data);
    this.#writes = new Writes(storeName, (notice) => this.#broadcast({ notice }));
    this.outbox = createOutbox(this.#writes, isActive);
    this.#sender = new Sender({
      lock: storeName,
      remember,
      writes: this.#writes,
      isActive,
      hasLiveFeed: () => [...this.#running].some((feed) => feed.state === 'live'),
      attempt: (outgoing, id, batch) => this.#attempt(outgoing, id, batch),
      drained: () => this.#prune(),
    });
    this.#feedContext = {
      writes: this.#writes,
      running: this.#running,
      credentials,
      isActive,
      withUser: (url) => this.#withUser(url),
      becameLive: () => this.#sender.hurry(),
      saved: () => this.#prune(),
    };
    this.#writes.changed.add(() => {
      for (const feed of this.#allFeeds()) feed.writesChanged();
      this.#sender.wake();
      this.#askToPersist();
    });
  }

  async open(): Promise<void> {
    await this.#writes.load();
    this.#watchBrowser();
    this.resume();
    this.#dropOldFeeds().catch(ignore);
    this.#forgetOtherUsers().catch(ignore);
  }

  live<R extends object>(url: string): Feed<R> {
    const href = absolute(url);
    const feed = this.#feeds.get(href)?.deref() ?? new LiveFeed(href, this.#feedContext);
    this.#feeds.set(href, new WeakRef(feed));
    return feed as unknown as Feed<R>;
  }

  async send(method: string, url: string, body?: unknown, changes: Change[] = []): Promise<Sent> {
    const outgoing = prepare(method, url, body);
    if (!Array.isArray(changes) || !changes.every((change) => change?.feed && (change.row ?? change.removed) !== undefined)) {
      throw new TypeError(`The changes of ${method} ${url} must be an array such as [feed.put(row), feed.remove(key)].`);
    }
    if (new Blob([outgoing.body ?? '']).size > MAX_BODY_BYTES) throw new Error('The change was not saved: it is larger than 1 MiB.');
    if (this.#writes.all().filter((write) => write.state !== 'confirmed').length >= MAX_REQUESTS) {
      throw new Error('The change was not saved: 10,000 others are waiting or rejected. Go online, or discard some.');
    }
    const id = randomId();
    const response = this.#writes.response(id);
    // The copy through JSON also accepts the proxies that Vue and Svelte make of rows.
    const plainChanges = JSON.parse(JSON.stringify(changes));
    try {
      await this.#writes.add({ ...outgoing, id, changes: plainChanges, state: 'waiting', attempts: 0 });
    } catch (cause) {
      throw new Error("The change was not saved: the browser's storage is full or unavailable. Free some space, and try again.", { cause });
    }
    return { id, response };
  }

  async request(method: string, url: string, body?: unknown): Promise<Reply> {
    const outgoing = prepare(method, url, body);
    if (!this.#isActive) return { ok: false, status: 401, text: 'You are signed out.' };
    const id = randomId();
    const after = await this.#writes.lastBatch().catch(() => undefined);
    const result = await this.#attempt(outgoing, id, required(after));
    if (after && result.lacks === 'batch') {
      await this.#writes.countMissing([after], 0);
      // A read can use older data. A write could be lost, as when it deletes a row that the node lacks.
      if (outgoing.method === 'GET') return (await this.#attempt(outgoing, id)).reply;
    }
    if (result.reply.ok && result.batch) await this.#writes.add({ ...confirmed({ id, changes: [] }, result), direct: { after } }).catch(ignore);
    return result.reply;
  }

  resume(): void {
    if (this.#closing.signal.aborted) return;
    this.#broadcast({ signedIn: true });
    this.#activate();
  }

  async signOut(): Promise<void> {
    this.#broadcast({ signedIn: false });
    await this.#forgetUser();
  }

  close(): void {
    this.#saveFeeds();
    this.#deactivate();
    this.#closing.abort();
    this.#channel.close();
    this.#writes.database.close();
  }

  #watchBrowser(): void {
    const on = (event: string, listener: () => void) => addEventListener(event, listener, { signal: this.#closing.signal });
    const retryNow = () => {
      for (const feed of this.#running) feed.reconnectIf('offline');
      this.#sender.hurry();
    };
    on('online', retryNow);
    on('offline', () => {
      for (const feed of this.#running) feed.drop();
    });
    on('pagehide', () => this.#saveFeeds());
    on('visibilitychange', () => (document.hidden ? this.#saveFeeds() : retryNow()));
  }

  #receive({ user, signedIn, notice }: Broadcast): void {
    if (user !== this.#options.user) {
      if (signedIn) this.#deactivate({ status: 401, reason: 'Another user has signed in.' });
    } else if (notice) {
      this.#writes.refresh(notice).catch(ignore);
    } else if (signedIn) {
      this.#activate();
    } else {
      this.#forgetUser().catch(ignore);
    }
  }

  #broadcast(message: Broadcast): void {
    if (!this.#closing.signal.aborted) this.#channel.postMessage({ ...message, user: this.#options.user });
  }

  #activate(): void {
    this.#isActive = true;
    this.#sender.resume();
    this.#writes.changed.emit();
    for (const feed of this.#running) feed.reconnectIf('closed');
  }

  #deactivate(error?: { status: number; reason: string }): void {
    this.#isActive = false;
    for (const feed of this.#allFeeds()) feed.shut(error);
    this.#writes.changed.emit();
  }

  async #forgetUser(): Promise<void> {
    // The deletion starts first, because a subscriber may close the client when its feed closes.
    const cleared = this.#writes.forgetRows();
    this.#deactivate({ status: 401, reason: 'You are signed out.' });
    await cleared;
  }

  /** A session can end while no tab is open, and then nothing calls `signOut`. */
  async #forgetOtherUsers(): Promise<void> {
    for (const { name } of await indexedDB.databases()) {
      if (!name?.startsWith(storePrefix(this.#options.name)) || name === storeOf(this.#options)) continue;
      const writes = new Writes(name, ignore);
      try {
        await writes.load();
        await writes.forgetRows();
      } finally {
        writes.database.close();
      }
    }
  }

  #attempt(outgoing: Outgoing, id: string, batch?: string): Promise<Attempt> {
    const headers = new Headers(this.#options.headers?.());
    headers.set('idempotency-key', id);
    if (batch) headers.set('numax-batch', batch);
    return attempt({ ...outgoing, url: this.#withUser(outgoing.url) }, { headers, credentials: this.#options.credentials });
  }

  #withUser(href: string): string {
    const { user } = this.#options;
    if (user === undefined) return href;
    const url = new URL(href);
    url.search += `${url.search ? '&' : ''}numax-user=${encodeURIComponent(user)}`;
    return url.href;
  }

  *#allFeeds(): Iterable<LiveFeed> {
    for (const [url, reference] of this.#feeds) {
      const feed = reference.deref();
      if (feed) yield feed;
      else this.#feeds.delete(url);
    }
  }

  /** Firefox shows the question to the user, so it is asked only when a request has to wait. */
  #askToPersist(): void {
    if (this.#hasAskedToPersist || !this.outbox.get().waiting[0]?.attempts) return;
    this.#hasAskedToPersist = true;
    navigator.storage?.persist?.().catch(ignore);
  }

  #saveFeeds(): void {
    for (const feed of this.#running) feed.save();
  }

  #prune(): void {
    this.#writes.prune((write) => write.changes.every(({ feed }) => this.#feeds.get(feed)?.deref()?.includes(write))).catch(ignore);
  }

  async #dropOldFeeds(): Promise<void> {
    const { database } = this.#writes;
    const urls = await database.run('feeds', 'readonly', (store) => store.index('savedAt').getAllKeys());
    for (const url of urls.slice(0, -MAX_STORED_FEEDS)) await database.run('feeds', 'readwrite', (store) => store.delete(url));
  }
}
