// Three nodes, shop-1 to shop-3, with a planted divergence, an API, a dashboard and constant writes.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import { fileURLToPath } from 'node:url';
import { plantDivergence } from './divergence.js';
import { Process, freePort, home, numax } from './nodes.js';

export const ADMIN_TOKEN = 'the-admin-token-of-this-test';
export const READ_TOKEN = 'the-read-token-of-this-test';

let traffic;
after(() => clearInterval(traffic));

const address = async () => `127.0.0.1:${await freePort()}`;

/** Counts a visit. This fails silently while a test has stopped the node. */
const visit = ({ http }) => fetch(`http://${http}/visits`, { method: 'POST' }).then((it) => it.text()).catch(() => {});

/** Returns the processes, each with its `data` folder and its `http`, `api` and `dashboard` addresses. */
export async function startShops() {
  const example = fileURLToPath(new URL('../../../examples/visits-rust', import.meta.url));
  const component = (await numax('build', example)).split('\n').at(-1);
  await plantDivergence();
  writeFileSync(join(home, 'admin.token'), ADMIN_TOKEN, { mode: 0o600 });
  writeFileSync(join(home, 'read.token'), READ_TOKEN, { mode: 0o600 });
  const [nodes, peers] = [[], []];
  // Constant writes keep the divergence from healing.
  traffic = setInterval(() => nodes.forEach(visit), 200);
  for (const [index, data] of ['a', 'b', 'c'].entries()) {
    const [http, listen, api, dashboard] = [await address(), await address(), await address(), await address()];
    const node = new Process([
      'run', component, '--data', data, '--node-name', `shop-${index + 1}`, '--http', http, '--listen', listen, ...peers,
      '--api-listen', api, '--dashboard-listen', dashboard, '--api-token-file', 'admin.token', '--api-read-token-file', 'read.token',
    ]);
    nodes.push(Object.assign(await node.start(), { data, http, api, dashboard }));
    peers.push('--peer', listen);
  }
  return nodes;
}
