// Functions that are called when members of the cluster come and go.

import { callable, peer } from '../values.js';

const noted = [];

export const onPeer = (f) => void noted.push(callable(f, 'what hears of members'));

/** `peer-handler`. */
export const handler = {
  async onPeer(given) {
    for (const f of noted) await f(peer(given));
  },
};
