import type { Store } from './api.ts';

/** A set of callbacks. One that throws does not stop the others, or the client. */
export class Listeners<T> {
  #entries = new Set<{ call: (value: T) => void }>();

  get size(): number {
    return this.#entries.size;
  }

  add(call: (value: T) => void): () => void {
    const entry = { call };
    this.#entries.add(entry);
    return () => void this.#entries.delete(entry);
  }

  emit(value: T): void {
    for (const { call } of this.#entries) {
      try {
        call(value);
      } catch (error) {
        reportError(error);
      }
    }
  }
}

/** A store that computes its value only when somebody needs it. */
export class Observable<T> implements Store<T> {
  #subscribers = new Listeners<T>();
  #compute: () => T;
  #value?: T;

  constructor(compute: () => T) {
    this.#compute = compute;
  }

  get = (): T => (this.#value ??= this.#compute());

  subscribe = (subscriber: (value: T) => void): (() => void) => {
    subscriber(this.get());
    return this.#subscribers.add(subscriber);
  };

  changed(): void {
    this.#value = undefined;
    if (this.#subscribers.size) this.#subscribers.emit(this.get());
  }
}
