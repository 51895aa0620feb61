const FIRST_DELAY_MS = 200;
const MAX_DELAY_MS = 10_000;

/** The milliseconds to wait after a number of failures in a row. The random part spreads the clients of a node that restarts. */
export function backoff(failures: number): number {
  const delay = Math.min(FIRST_DELAY_MS * 2 ** (failures - 1), MAX_DELAY_MS);
  return delay * (0.5 + Math.random() / 2);
}
