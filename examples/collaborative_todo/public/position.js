// The list is sorted by a text in each todo. So a move changes one todo, and the page can show it without a node.
// A position is a fraction in base 36, without the leading "0.".

const BASE = 36;

/** Keeps apart the todos that two people put in the same place. It never ends in 0. */
const randomEnd = () => `${Math.random().toString(BASE).slice(2, 7)}i`;

/** A position after `low` and before `high`. Leave out either one for an end of the list. */
export function between(low = '', high = '') {
  // New todos take the time, so their positions do not grow longer and longer.
  const now = Date.now().toString(BASE);
  if (!high && now > low) return now + randomEnd();

  let shared = '';
  for (;;) {
    const from = parseInt(low[shared.length] ?? '0', BASE);
    const isLimited = high.length > shared.length && high.startsWith(shared);
    const to = isLimited ? parseInt(high[shared.length], BASE) : BASE;
    if (to - from > 1) return shared + Math.floor((from + to) / 2).toString(BASE) + randomEnd();
    shared += from.toString(BASE);
  }
}
