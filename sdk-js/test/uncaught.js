// Handlers with errors that nothing catches. They run on a test node here, and on a real node in xtask/tests/apps/js.

import { map } from '@numax/sdk';

const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

function fail() {
  throw new Error('out of tea');
}

async function failAfter(wait) {
  await wait();
  fail();
}

async function manyJobs() {
  for (let n = 0; n < 100; n++) await Promise.resolve().then();
}

async function forgotten() {
  await sleep(500);
}

export const uncaught = {
  'too-big': () => map('cases:big').set('a', new Uint8Array(2 << 20)),
  'at-once': () => void (async () => fail())(),
  'after-response': () => void failAfter(manyJobs),
  'after-timer': () => (void failAfter(() => sleep(1)), sleep(20)),
  'no-error': () => void Promise.reject({ code: 7 }),
  microtask: () => queueMicrotask(() => fail()),
  listener() {
    const [target, removed] = [new EventTarget(), () => console.error('removed')];
    for (const listener of [() => fail(), removed]) target.addEventListener('tea', listener);
    target.removeEventListener('tea', removed);
    target.dispatchEvent(new Event('tea'));
  },
  'pending-timer': () => void forgotten(),
  async 'handled-later'() {
    let wasLogged = false;
    const promise = Promise.reject({ toString: () => String((wasLogged = true)) });
    AbortSignal.timeout(500);
    await sleep(5);
    await promise.catch(() => {});
    void Promise.reject({ toString: () => (wasLogged ? 'the second one' : 'the only one') });
  },
};
