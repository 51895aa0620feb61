// Beats every five seconds, and hears the beats of other nodes.

import { counter, every, watch } from '@numax/sdk';

export const beats = counter('my-app:beats');

every(5000, () => {
  beats.increment();
  console.log(`beat ${beats.get()}`);
});

watch(beats, () => console.log(`another node's beat: ${beats.get()} in all`));
