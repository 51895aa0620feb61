// One WebSocket of a feed. It builds a mirror, and asks the node which of this client's writes the mirror includes.

import type { Message } from './api.ts';
import { parseJson } from './http.ts';
import { type FeedEvent, applyEvent, emptyMirror } from './mirror.ts';

const HANDSHAKE_MS = 10_000;
/** The node sends an event at least every 15 s, so this allows for one that is late. */
const SILENCE_MS = 35_000;
/** How long the previous rows stay while the node lacks earlier writes. A node that is cut off may never get them. */
const CATCH_UP_MS = 5000;
/** The node lets 100 names wait. Earlier writes leave room for the ones that are made during the connection. */
const MAX_ASKED = 100;
const MAX_ASKED_EARLIER = 50;

export interface ConnectionEvents {
  /** The mirror has changed, and is fit to be shown. */
  data(): void;
  message(message: Message): void;
  /** The code is 0 after a silence. */
  closed(code: number, reason: string): void;
}

export class Connection {
  readonly mirror = emptyMirror();
  hasOpened = false;
  #socket: WebSocket;
  #events: ConnectionEvents;
  #batches: () => string[];
  /** The batches that were confirmed before the first data was shown. */
  #earlier = new Set<string>();
  #asked = new Set<string>();
  #isReady = false;
  #isShown = false;
  #silence?: ReturnType<typeof setTimeout>;
  #catchUp?: ReturnType<typeof setTimeout>;

  /** `batches` returns those of the confirmed writes, newest first. */
  constructor(url: string, batches: () => string[], events: ConnectionEvents) {
    this.#events = events;
    this.#batches = batches;
    this.#socket = new WebSocket(url.replace(/^http/, 'ws').replace(/#.*/, ''));
    this.#socket.onopen = () => {
      this.hasOpened = true;
      this.#expectEvent(SILENCE_MS);
      this.ask();
    };
    this.#socket.onmessage = ({ data }) => this.#receive(parseJson(data) ?? {});
    this.#socket.onclose = ({ code, reason }) => this.#end(code, reason);
    this.#expectEvent(HANDSHAKE_MS);
  }

  get isLagging(): boolean {
    return this.#batches().some((batch) => this.#earlier.has(batch) && !this.mirror.included.has(batch));
  }

  /** Asks for the batches that the mirror is not known to include. */
  ask(): void {
    if (this.#socket.readyState !== WebSocket.OPEN) return;
    for (const batch of this.#batches()) {
      if (this.mirror.included.has(batch) || this.#asked.has(batch)) continue;
      if (!this.#isShown) this.#earlier.add(batch);
      if (this.#asked.size >= (this.#earlier.has(batch) ? MAX_ASKED_EARLIER : MAX_ASKED)) continue;
      this.#asked.add(batch);
      this.#socket.send(`numax-batch: ${batch}`);
    }
  }

  close(): void {
    clearTimeout(this.#silence);
    clearTimeout(this.#catchUp);
    this.#socket.onopen = this.#socket.onmessage = this.#socket.onclose = null;
    this.#socket.close();
  }

  #receive(event: FeedEvent): void {
    this.#expectEvent(SILENCE_MS);
    if (event.topic !== undefined || event.missed) this.#events.message(event as Message);
    if (!applyEvent(this.mirror, event)) return;
    if (event.begin) this.#isReady = false;
    if (event.ready) {
      this.#isReady = true;
      this.#catchUp ??= setTimeout(() => this.#isShown || this.#show(), CATCH_UP_MS);
    }
    if (event.includes !== undefined) {
      this.#asked.delete(event.includes);
      this.ask();
    }
    if (this.#isReady && (this.#isShown || !this.isLagging)) this.#show();
  }

  #show(): void {
    this.#isShown = true;
    if (this.#isReady) this.#events.data();
  }

  #expectEvent(withinMs: number): void {
    clearTimeout(this.#silence);
    this.#silence = setTimeout(() => this.#end(0, ''), withinMs);
  }

  #end(code: number, reason: string): void {
    this.close();
    this.#events.closed(code, reason);
  }
}
