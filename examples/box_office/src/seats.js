// Each event has 30 seats, which are sold at once, or held until a payment arrives.

import { HttpError, counter, id, json, register, sql, turn } from '@numax/sdk';

const SEATS = 30;

/**
 * @param {string} event
 * @param {number} [until] the end of a hold, in milliseconds since 1970
 */
export function takeSeat(event, until) {
  turn.lock(`event:${event}`);
  const [{ taken }] = sql`SELECT count(*) AS taken FROM tickets WHERE event = ${event}`;
  if (Number(taken) >= SEATS && !removeExpiredHold(event)) throw new HttpError(409, 'sold out');
  const ticket = id();
  register(`ticket:${ticket}`).set(json({ event, until }));
  return { ticket };
}

/** Returns whether it has freed a seat. The turn must hold the event's lock. @param {string} event */
function removeExpiredHold(event) {
  const [expired] = sql`SELECT id FROM tickets WHERE event = ${event} AND until < ${Date.now()} LIMIT 1`;
  if (expired) register(`ticket:${expired.id}`).remove();
  return expired !== undefined;
}

/**
 * @param {string} event
 * @param {string} ticket
 * @param {string} payment
 */
function confirmHold(event, ticket, payment) {
  turn.lock(`event:${event}`);
  const hold = register(`ticket:${ticket}`).get()?.json();
  if (hold?.event !== event || !hold.until) throw new HttpError(410, 'the seat is no longer held');
  register(`ticket:${ticket}`).set(json({ event, payment }));
}

/**
 * @param {string} event
 * @param {string} ticket
 * @param {string} payment the id that the payment provider repeats when it retries
 */
export function onPayment(event, ticket, payment) {
  if (!turn.once(`payment:${payment}`, { remember: 7 * 24 * 60 * 60_000 })) {
    const paid = register(`ticket:${ticket}`).get()?.json();
    if (paid?.event !== event || paid.payment !== payment) throw new HttpError(422, 'this payment belongs to another ticket');
    return { isRepeat: true };
  }
  confirmHold(event, ticket, payment);
  counter('count:payments').increment(1);
  return { isRepeat: false };
}
