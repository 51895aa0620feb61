// Sends the waiting requests in order. Every tab has a sender, and a Web Lock lets one of them make an attempt at a time.

import { backoff } from './backoff.ts';
import { type Attempt, type Outgoing, UNREACHABLE, isReachable, noReply, required } from './http.ts';
import type { Write, Writes } from './writes.ts';

/** A wrong `Retry-After` or a corrected clock must not stop the outbox for days. */
const MAX_RETRY_AFTER_MS = 3_600_000;

export interface SenderContext {
  lock: string;
  remember: number;
  writes: Writes;
  /** False while the browser's cookies may be another user's. */
  isActive(): boolean;
  hasLiveFeed(): boolean;
  attempt(outgoing: Outgoing, id: string, batch?: string): Promise<Attempt>;
  drained(): void;
}

export const needsSignIn = (write?: Write): boolean => write?.reply?.status === 401;

/** What a write keeps after a 2xx response. */
export function confirmed(write: Pick<Write, 'id' | 'changes'>, { reply, batch }: Attempt): Omit<Write, 'order'> {
  const changes = batch ? write.changes : [];
  const status = { ok: true, status: reply.status, text: '' };
  return { id: write.id, method: '', url: '', attempts: 0, state: 'confirmed', confirmedAt: Date.now(), reply: status, changes, batch };
}

export class Sender {
  #context: SenderContext;
  #running = false;
  #wokenAgain = false;
  #resumed = false;
  #failures = 0;
  #failedAt?: number;
  #timer?: ReturnType<typeof setTimeout>;

  constructor(context: SenderContext) {
    this.#context = context;
  }

  /** Starts to send, unless the sender is waiting after a failure. */
  wake(): void {
    if (this.#timer !== undefined) return;
    this.#wokenAgain = true;
    if (!this.#running) void this.#run();
  }

  /** Ends the wait after a failure. */
  hurry(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.wake();
  }

  /** Tries the request again that has got a 401. */
  resume(): void {
    this.#resumed = true;
    this.hurry();
  }

  async #run(): Promise<void> {
    this.#running = true;
    let delay: number | undefined;
    let isOnline = false;
    do {
      this.#wokenAgain = false;
      const step = () => this.#step(isOnline);
      try {
        delay = await (navigator.locks ? navigator.locks.request(this.#context.lock, step) : step());
      } catch (error) {
        // The browser aborts transactions when it evicts the store. Anything else is the page's mistake, as in `headers`.
        if (this.#context.isActive() && !(error instanceof DOMException)) reportError(error);
        delay = backoff(++this.#failures);
      }
      isOnline = delay === 0;
    } while (delay === 0 || (delay === undefined && this.#wokenAgain));
    this.#running = false;
    if (delay === undefined) this.#context.drained();
    else this.#timer = setTimeout(() => this.hurry(), delay);
  }

  /** Makes at most one attempt. Returns the milliseconds until the next, or nothing if there is nothing to send. */
  async #step(isOnline: boolean): Promise<number | undefined> {
    const { writes, remember, isActive, hasLiveFeed, attempt } = this.#context;
    if (!isActive()) return undefined;
    const resumed = this.#resumed;
    this.#resumed = false;
    let write = await writes.next();
    if (!write || (needsSignIn(write) && !resumed)) return undefined;

    const wait = (write.retryAt ?? 0) - Date.now();
    if (wait > 0 && wait <= MAX_RETRY_AFTER_MS) return wait;
    const { sentAt } = write;
    if (sentAt !== undefined && Date.now() - sentAt > remember) {
      const reply = noReply('The outcome is unknown: the request got no confirmation, and is too old to repeat.');
      await writes.update({ ...write, state: 'rejected', reply }, reply);
      return 0;
    }
    if (sentAt === undefined) {
      // The first attempt starts the time for repeats. It waits for a server, so that a long time offline loses nothing.
      const canStart = isOnline || hasLiveFeed() || (await isReachable(write.url));
      if (!canStart) return this.#retry(write, { reply: noReply(UNREACHABLE) });
      write = { ...write, sentAt: Date.now(), reply: undefined };
      if (!(await writes.update(write))) return 0;
    }
    const batch = await writes.lastBatch();
    if (!isActive()) return undefined;
    const since = this.#failedAt ?? Date.now();
    const result = await attempt(write, write.id, required(batch));
    if (batch && result.lacks === 'batch') await writes.countMissing([batch], since);
    // These responses say that the attempt had no effect.
    if (result.lacks === 'batch' || [401, 429].includes(result.reply.status)) write = { ...write, sentAt };
    return this.#record(write, result);
  }

  async #record(write: Write, result: Attempt): Promise<number> {
    const { reply } = result;
    const isRefused = reply.status >= 400 && reply.status < 500 && ![401, 407, 408, 425, 429].includes(reply.status);
    if (result.lacks || (!reply.ok && !isRefused)) return this.#retry(write, result);
    this.#failures = 0;
    this.#failedAt = undefined;
    const finished: Write = reply.ok
      ? { ...confirmed(write, result), order: write.order }
      : { ...write, state: 'rejected', attempts: write.attempts + 1, reply };
    await this.#context.writes.update(finished, reply);
    return 0;
  }

  async #retry(write: Write, { reply, retryAt }: Attempt): Promise<number> {
    this.#failedAt = Date.now();
    retryAt &&= Math.min(retryAt, Date.now() + MAX_RETRY_AFTER_MS);
    await this.#context.writes.update({ ...write, attempts: write.attempts + 1, reply, retryAt });
    return backoff(++this.#failures);
  }
}
