// Load for `numax chaos -- node load.js`, which runs this script again and again.

const url = process.env.NUMAX_URL ?? 'http://127.0.0.1:8080';

for (const item of ['tea', 'milk', 'bread']) {
  await send('DELETE', item);
  await send('PUT', item);
  await send('PUT', item.toUpperCase());
}

/** @param {string} method @param {string} item */
async function send(method, item) {
  const response = await fetch(`${url}/items/${item}`, { method, signal: AbortSignal.timeout(5000) });
  const body = await response.text();
  if (!response.ok) throw new Error(`${method} ${item}: ${response.status} ${body}`);
}
