// The recipe of docs/guides/offline.md: the client chooses a sale's id, the table merges, and the total is a sum.
// PUT /sales/SELLER/ID/CENTS records a sale. PUT /closings/SELLER/CENTS records what the seller has counted.

import { database } from '@numax/sdk';

export default {
  /** @param {Request} request */
  fetch(request) {
    const [, table, seller, ...rest] = new URL(request.url).pathname.split('/');
    if (table === 'sales') database.execute('INSERT OR REPLACE INTO sales VALUES (?, ?, ?)', seller, rest[0], Number(rest[1]));
    else database.execute('INSERT OR REPLACE INTO closings VALUES (?, ?)', seller, Number(rest[0]));
    return new Response('recorded');
  },
};
