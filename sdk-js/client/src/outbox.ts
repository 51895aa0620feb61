// What a page sees of the stored requests.

import type { Outbox, OutboxSnapshot, QueuedRequest } from './api.ts';
import { Observable } from './observable.ts';
import { needsSignIn } from './sender.ts';
import type { Write, Writes } from './writes.ts';

const describe = ({ id, method, url, body, attempts, reply }: Write): QueuedRequest => ({ id, method, url, body, attempts, reply });

export function createOutbox(writes: Writes, isActive: () => boolean): Outbox {
  const snapshot = new Observable<OutboxSnapshot>(() => {
    if (!isActive()) return { waiting: [], rejected: [], paused: true };
    const waiting = writes.inState('waiting');
    return { waiting: waiting.map(describe), rejected: writes.inState('rejected').map(describe), paused: needsSignIn(waiting[0]) };
  });
  writes.changed.add(() => snapshot.changed());

  return {
    get: snapshot.get,
    subscribe: snapshot.subscribe,
    async discard(id) {
      const write = writes.all().find((write) => write.id === id && write.state !== 'confirmed');
      if (write) await writes.discard(write);
    },
    async retry(id) {
      const write = writes.inState('rejected').find((write) => write.id === id);
      if (!write) return;
      const { method, url, body, type, changes } = write;
      await writes.add({ id, method, url, body, type, changes, state: 'waiting', attempts: 0 }, write);
    },
  };
}
