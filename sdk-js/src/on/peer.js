// Functions that are called when members of the cluster come and go.

import { peer, registered } from '../values.js';

const noted = [];

export const onPeer = (f) => void noted.push(registered(f, 'what hears of members'));

/** `peer-handler`. */
export const handler = {
  async onPeer(given) {
    for (const f of noted) await f(peer(given));
  },
};
