// Accounts that start with 100, and never go below zero.

import { HttpError, id, json, register, sql, turn } from '@numax/sdk';

/** @typedef {{ sender: string, receiver: string, amount: number }} Transfer */

/** @type {(account: string) => number} */
const balanceOf = (account) => register(`account:${account}`).get()?.json().balance ?? 100;

/** @param {Transfer} transfer */
function move({ sender, receiver, amount }) {
  turn.lock([`account:${sender}`, `account:${receiver}`]);
  if (balanceOf(sender) < amount) throw new HttpError(409, 'the balance is too low');
  register(`account:${sender}`).set(json({ balance: balanceOf(sender) - amount }));
  register(`account:${receiver}`).set(json({ balance: balanceOf(receiver) + amount }));
}

/**
 * The IETF's draft for this header puts the key in quotes, and many clients do not.
 * @param {Headers} headers
 */
export function idempotencyKey(headers) {
  const key = headers.get('idempotency-key')?.replace(/^"(.*)"$/, '$1');
  if (!key || key.length > 255) throw new HttpError(400, 'the header Idempotency-Key must have 1 to 255 characters');
  return key;
}

/**
 * @param {Transfer} transfer
 * @param {string} request the idempotency key
 */
export function transferOnce(transfer, request) {
  const { sender, receiver, amount } = transfer;
  if (!turn.once(`transfer:${sender}:${request}`)) {
    const [first] = sql`SELECT receiver, amount FROM transfers WHERE sender = ${sender} AND request = ${request} ORDER BY id DESC`;
    if (first.receiver !== receiver || first.amount !== amount) throw new HttpError(422, 'this Idempotency-Key belongs to another transfer');
    return { isRepeat: true };
  }
  move(transfer);
  register(`transfer:${id()}`).set(json({ ...transfer, request }));
  return { isRepeat: false };
}
