// Each request increments a counter, as `/1` of the guest `turns` does.

import { counter } from '@numax/sdk';

const turns = counter('bench:0');

export default {
  /** @returns {Response} */
  fetch() {
    turns.increment(1);
    return new Response(String(turns.get()));
  },
};
