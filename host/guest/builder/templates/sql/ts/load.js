// Load for `numax chaos -- node load.js`, which runs this script again and again: 6 guests want the 3 seats of a new event.

const url = process.env.NUMAX_URL ?? 'http://127.0.0.1:8080';
const name = crypto.randomUUID();

await send('POST', '/events', JSON.stringify({ name, seats: 3 }));
await Promise.all(['ada', 'bob', 'eve', 'kim', 'max', 'zoe'].map((guest) => send('PUT', `/events/${name}/bookings/${guest}`)));
await send('POST', `/events/${name}/comments`, 'See you there');

/** @param {string} method @param {string} path @param {string} [body] */
async function send(method, path, body) {
  const response = await fetch(url + path, { method, body, signal: AbortSignal.timeout(5000) });
  const text = await response.text();
  // 404: this node does not have the new event yet. 409: sold out, or a repeated request.
  if (!response.ok && ![404, 409].includes(response.status)) throw new Error(`${method} ${path}: ${response.status} ${text}`);
}
