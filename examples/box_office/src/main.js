// A box office whose rules hold on every node. This file reads and validates the requests.

import { HttpError } from '@numax/sdk';
import { idempotencyKey, transferOnce } from './accounts.js';
import { signUp } from './names.js';
import { onPayment, takeSeat } from './seats.js';

/** @type {(value: unknown, field: string) => string} */
function word(value, field) {
  if (typeof value === 'string' && /^[a-z0-9-]{1,64}$/.test(value)) return value;
  throw new HttpError(400, `${field} must have 1 to 64 lower-case letters, digits or hyphens`);
}

/** @type {(value: unknown, field: string) => number} */
function count(value, field) {
  if (typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= 1000) return value;
  throw new HttpError(400, `${field} must be a whole number from 1 to 1000`);
}

/** @type {Record<string, (body: Record<string, unknown>, headers: Headers) => object>} */
const ROUTES = {
  'POST /users': (body) => signUp(word(body.name, 'name')),
  'POST /tickets': (body) => takeSeat(word(body.event, 'event')),
  'POST /holds': (body) => takeSeat(word(body.event, 'event'), Date.now() + 1000 * count(body.seconds, 'seconds')),
  'POST /payments': (body) => onPayment(word(body.event, 'event'), word(body.ticket, 'ticket'), word(body.payment, 'payment')),
  'POST /transfers': (body, headers) => {
    const transfer = { sender: word(body.sender, 'sender'), receiver: word(body.receiver, 'receiver'), amount: count(body.amount, 'amount') };
    return transferOnce(transfer, idempotencyKey(headers));
  },
};

export default {
  /** @param {Request} request */
  async fetch(request) {
    const route = ROUTES[`${request.method} ${new URL(request.url).pathname}`];
    if (!route) throw new HttpError(404, `not found; the routes are ${Object.keys(ROUTES).join(', ')}`);
    // Waiting for the body would end the turn, so it comes before any lock.
    const body = await request.json().catch(() => undefined);
    if (typeof body !== 'object' || body === null) throw new HttpError(400, 'the body must be a JSON object');
    return Response.json(route(body, request.headers));
  },
};
