// Counts how often it has run, on all nodes together.

import { counter } from '@numax/sdk';

export const runs = counter('my-app:runs');

export function run() {
  runs.increment();
  console.log(`run ${runs.get()} on all nodes`);
}
