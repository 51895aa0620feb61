import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';

/** Long enough for an unoptimised build on a busy machine. Only a failing test waits this long. */
export const TIMEOUT = 90_000;

/** Repeats `check` until it stops throwing, and returns its result. */
export async function eventually(check, timeout = TIMEOUT) {
  const deadline = Date.now() + timeout;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (error.fatal || Date.now() > deadline) throw error;
      await sleep(100);
    }
  }
}

/** Waits until `read` returns the expected value, or text that matches it, for every page. */
export async function allShow(pages, read, expected) {
  const compare = expected instanceof RegExp ? assert.match : assert.deepEqual;
  for (const page of pages) await eventually(async () => compare(await read(page), expected));
}

/** Waits until `read` returns the same value for every page. */
export function allAgree(pages, read) {
  return eventually(async () => {
    const [first, ...others] = await Promise.all(pages.map(read));
    for (const other of others) assert.deepEqual(other, first);
  });
}
