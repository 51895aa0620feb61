// One user's IndexedDB database. The store `writes` has the requests in order, and `feeds` has the last rows of each feed.

export type StoreName = 'writes' | 'feeds';

export class Database {
  #name: string;
  #survivors: () => Iterable<object>;
  #opened?: Promise<IDBDatabase>;
  #closed = false;

  /** `survivors` returns the writes that this tab knows. They are stored again if the browser has deleted the database. */
  constructor(name: string, survivors: () => Iterable<object>) {
    this.#name = name;
    this.#survivors = survivors;
  }

  /** Runs `work` in a transaction. Resolves after the commit, with the result of the request that `work` has returned. */
  async run<T>(name: StoreName, mode: IDBTransactionMode, work: (store: IDBObjectStore) => IDBRequest<T>): Promise<T> {
    const durability = name === 'writes' ? 'strict' : 'relaxed';
    const opened = this.#open();
    let transaction: IDBTransaction;
    try {
      transaction = (await opened).transaction(name, mode, { durability });
    } catch {
      // Some browsers lose the connection without an event.
      if (this.#opened === opened) this.#opened = undefined;
      transaction = (await this.#open()).transaction(name, mode, { durability });
    }
    const request = work(transaction.objectStore(name));
    return new Promise((resolve, reject) => {
      transaction.oncomplete = () => resolve(request.result);
      transaction.onabort = () => reject(transaction.error);
    });
  }

  close(): void {
    this.#closed = true;
    this.#opened?.then((database) => database.close(), () => {});
  }

  #open(): Promise<IDBDatabase> {
    if (this.#closed) return Promise.reject(new Error('The client is closed.'));
    return (this.#opened ??= new Promise((resolve, reject) => {
      const request = indexedDB.open(this.#name, 1);
      request.onupgradeneeded = () => this.#create(request.result);
      request.onerror = () => reject(request.error);
      request.onsuccess = () => {
        const database = request.result;
        database.onclose = database.onversionchange = () => {
          database.close();
          this.#opened = undefined;
          this.#open().catch(() => {});
        };
        resolve(database);
      };
    }));
  }

  #create(database: IDBDatabase): void {
    database.createObjectStore('feeds').createIndex('savedAt', 'savedAt');
    const writes = database.createObjectStore('writes', { keyPath: 'order', autoIncrement: true });
    writes.createIndex('state', 'state');
    for (const write of this.#survivors()) writes.put(write);
  }
}
