// `node hocuspocus-server.js PORT FOLDER`: hocuspocus with its default settings, and its database extension on files.

import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Database } from '@hocuspocus/extension-database';
import { Server } from '@hocuspocus/server';

const [port, folder] = process.argv.slice(2);
const file = (name) => join(folder, encodeURIComponent(name));
await mkdir(folder, { recursive: true });
const database = new Database({
  fetch: ({ documentName }) => readFile(file(documentName)).catch(() => null),
  store: ({ documentName, state }) => writeFile(file(documentName), state),
});
await new Server({ address: '127.0.0.1', port: Number(port), quiet: true, extensions: [database] }).listen();
console.log(`listening on http://127.0.0.1:${port}`);
