import type { Client, Options, Reply } from './api.ts';
import { BrowserClient } from './client.ts';
import { attempt, prepare } from './http.ts';

export type * from './api.ts';
export { randomId } from './id.ts';

/** Opens the app's store in this browser, and starts to send the requests that wait there. It needs no network. */
export async function connect(options: Options): Promise<Client> {
  if (typeof options?.name !== 'string' || !options.name) throw new TypeError("connect needs a name, as in connect({ name: 'todos' }).");
  if ('user' in options && typeof options.user !== 'string') {
    throw new TypeError('The user of connect must be a string. Connect only after the user has signed in, or leave it out if the app has no accounts.');
  }
  const client = new BrowserClient(options);
  try {
    await client.open();
  } catch (cause) {
    client.close();
    throw new Error("The browser's storage is unavailable. Allow this site to store data.", { cause });
  }
  return client;
}

/** Sends a request once, without a client, for example to sign in. A failure of the network gives the status 0. */
export async function request(method: string, url: string, body?: unknown): Promise<Reply> {
  return (await attempt(prepare(method, url, body))).reply;
}
