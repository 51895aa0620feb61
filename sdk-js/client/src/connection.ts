// One WebSocket of a feed. It builds a mirror, and asks the node which of this client's writes the mirror includes.

import type { Message } from './api.ts';
import { parseJson } from './http.ts';
import { type FeedEvent, applyEvent, emptyMirror } from './mirror.ts';

const HANDSHAKE_MS = 10_000;
/** The node sends an event at least every 15 s, so this allows for one that is late. */
const SILENCE_MS = 35_000;
/** A whole result is one message, and a browser shows nothing until it is complete. A slow link needs more time for it. */
const MAX_LOADING_MS = 16 * SILENCE_MS;
/** How long the previous rows stay while the node lacks earlier writes. A node that is cut off may never get them. */
const CATCH_UP_MS = 5000;
/** How often the missing batches are reported. */
const REPORT_EVERY_MS = 10_000;
/** The node lets 100 names wait. Earlier writes leave room for the ones that are made during the connection. */
const MAX_ASKED = 100;
const MAX_ASKED_EARLIER = 70;
const MAX_ASKED_OLDEST = 40;

export interface ConnectionContext {
  /** The batches of the confirmed writes, oldest first. */
  batches(): string[];
  /** The batches that the previous connection has waited for in vain. */
  overdue: string[];
  /** How many connections in a row have opened, and then fallen silent before they were ready. */
  stalls: number;
  /** The mirror has changed, and is fit to be shown. */
  data(): void;
  /** A write that was confirmed during the connection has become overdue. */
  lagged(): void;
  /** The node has lacked these batches from `since` until now. */
  lacked(batches: string[], since: number): void;
  message(message: Message): void;
  /** The code is 0 after a silence. */
  closed(code: number, reason: string): void;
}

export class Connection {
  readonly mirror = emptyMirror();
  hasOpened = false;
  #socket: WebSocket;
  #context: ConnectionContext;
  /** The batches that were confirmed before the first data was shown. */
  #earlier = new Set<string>();
  /** The later batches that the mirror lacks, and whether each is overdue. */
  #later = new Map<string, boolean>();
  #asked = new Set<string>();
  #isReady = false;
  #isShown = false;
  #silence?: ReturnType<typeof setTimeout>;
  #catchUp?: ReturnType<typeof setTimeout>;
  #report?: ReturnType<typeof setTimeout>;

  constructor(url: string, context: ConnectionContext) {
    this.#context = context;
    this.#socket = new WebSocket(url.replace(/^http/, 'ws').replace(/#.*/, ''));
    this.#socket.onopen = () => {
      this.hasOpened = true;
      this.#expectEvent();
      this.ask();
    };
    this.#socket.onmessage = ({ data }) => this.#receive(parseJson(data) ?? {});
    this.#socket.onclose = ({ code, reason }) => this.#end(code, reason);
    this.#endAfter(HANDSHAKE_MS);
  }

  /** The overdue batches: those that the node has not named yet, except the ones that have just been confirmed. */
  missing(): string[] {
    return this.#context.batches().filter((batch) => (this.#earlier.has(batch) || this.#later.get(batch)) && !this.mirror.included.has(batch));
  }

  /** Asks for the batches that the mirror is not known to include. */
  ask(): void {
    if (this.#socket.readyState !== WebSocket.OPEN) return;
    const unknown = this.#context.batches().filter((batch) => !this.mirror.included.has(batch));
    for (const batch of unknown) {
      if (this.#isShown) this.#expectBatch(batch);
      else this.#earlier.add(batch);
    }
    // The writes that a node lacks are usually in one run, so the questions approach it from both ends.
    for (const batch of unknown) this.#askFor(batch, MAX_ASKED_OLDEST);
    for (const batch of unknown.reverse()) this.#askFor(batch, this.#earlier.has(batch) ? MAX_ASKED_EARLIER : MAX_ASKED);
  }

  close(): void {
    clearTimeout(this.#silence);
    clearTimeout(this.#catchUp);
    clearTimeout(this.#report);
    this.#later.clear();
    this.#socket.onopen = this.#socket.onmessage = this.#socket.onclose = null;
    this.#socket.close();
  }

  #expectBatch(batch: string): void {
    if (this.#earlier.has(batch) || this.#later.has(batch)) return;
    this.#later.set(batch, false);
    setTimeout(() => {
      if (!this.#later.has(batch)) return;
      this.#later.set(batch, true);
      this.#context.lagged();
    }, CATCH_UP_MS);
  }

  #reportLater(): void {
    const since = Date.now();
    this.#report = setTimeout(() => {
      this.#reportLater();
      this.#context.lacked(this.missing(), since);
      // The node keeps waiting for lost batches. Only a new connection has room for other questions.
      const wanted = new Set(this.#context.batches());
      if (this.#asked.size >= MAX_ASKED && [...this.#asked].some((batch) => !wanted.has(batch))) this.#end(0, '');
    }, REPORT_EVERY_MS);
  }

  #askFor(batch: string, limit: number): void {
    if (this.#asked.has(batch) || this.#asked.size >= limit) return;
    this.#asked.add(batch);
    this.#socket.send(`numax-batch: ${batch}`);
  }

  #receive(event: FeedEvent): void {
    if (event.begin) this.#isReady = false;
    if (event.ready) this.#isReady = true;
    this.#expectEvent();
    if (event.topic !== undefined || event.missed) this.#context.message(event as Message);
    if (!applyEvent(this.mirror, event)) return;
    if (event.ready) this.#catchUp ??= setTimeout(() => this.#isShown || this.#show(), CATCH_UP_MS);
    if (event.includes !== undefined) {
      this.#asked.delete(event.includes);
      this.#later.delete(event.includes);
      this.ask();
    }
    if (this.#isReady && (this.#isShown || this.missing().every((batch) => this.#context.overdue.includes(batch)))) this.#show();
  }

  #show(): void {
    if (!this.#isShown) {
      this.mirror.overdue = this.missing();
      this.#reportLater();
    }
    this.#isShown = true;
    if (this.#isReady) this.#context.data();
  }

  #expectEvent(): void {
    const loadingMs = Math.min(SILENCE_MS * 2 ** this.#context.stalls, MAX_LOADING_MS);
    this.#endAfter(this.#isReady || this.#isShown ? SILENCE_MS : loadingMs);
  }

  #endAfter(withinMs: number): void {
    clearTimeout(this.#silence);
    this.#silence = setTimeout(() => this.#end(0, ''), withinMs);
  }

  #end(code: number, reason: string): void {
    this.close();
    this.#context.closed(code, reason);
  }
}
