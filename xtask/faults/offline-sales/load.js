// A new seller makes 15 sales, and sends each twice at once, as two tabs can. The seller then reports their sum.

import { rounds, send, unique } from '../client.js';

const seller = unique();
const prices = Array.from({ length: 15 }, (_, index) => 100 + index);
await rounds(prices.length, 2, (round) => send('PUT', `/sales/${seller}/sale-${round}/${prices[round]}`));
await send('PUT', `/closings/${seller}/${prices.reduce((sum, price) => sum + price)}`);
