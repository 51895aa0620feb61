// Counts what a turn on a test node has used of a real node's limits. The host's are in host/data/replica/src/draft/usage.rs and
// host/guest/runtime/src/session.

export const MAX_LOCKS = 100;

/** Each limit of a turn, and the name of what it counts. */
const LIMITS = {
  operations: { limit: 10_000, unit: 'operations' },
  bytes: { limit: 4 << 20, unit: 'bytes' },
  replaced: { limit: 64 << 20, unit: 'bytes of stored values that it changes or removes' },
  locks: { limit: MAX_LOCKS, unit: 'locks' },
  documents: { limit: 1000, unit: 'texts' },
  messages: { limit: 1000, unit: 'messages' },
  payloads: { limit: 1 << 20, unit: 'bytes of messages' },
};

/** Bytes of one turn's edits of one text. */
export const MAX_EDITS = 1 << 20;

/** @typedef {keyof typeof LIMITS} Measure */
/** @typedef {Partial<Record<Measure, number>>} Cost */

const MEASURES = /** @type {Measure[]} */ (Object.keys(LIMITS));

/**
 * The bytes that an operation takes in a batch.
 * @param {number} payload the bytes of its key, entry and value
 * @param {number} replaces how many writes it names
 */
export const operationBytes = (payload, replaces) => 32 + payload + 13 * replaces;

export class Usage {
  /** @type {Map<string, Cost>} */
  costs = new Map();
  #totals = Object.fromEntries(MEASURES.map((measure) => [measure, 0]));

  /**
   * Counts `cost` in place of what was counted for `name`. If that exceeds a limit, counts nothing and returns the message.
   * @param {string} name
   * @param {Cost} cost
   */
  charge(name, cost) {
    const old = this.costs.get(name) ?? {};
    const totals = { ...this.#totals };
    for (const measure of MEASURES) {
      const { limit, unit } = LIMITS[measure];
      totals[measure] += (cost[measure] ?? 0) - (old[measure] ?? 0);
      if (totals[measure] <= limit) continue;
      if (!['operations', 'bytes', 'replaced'].includes(measure)) return `more than ${limit} ${unit} in one turn`;
      return `batch too large: with this call the turn has ${totals[measure]} ${unit}, the limit is ${limit}; write the rest in another turn`;
    }
    this.#totals = totals;
    this.costs.set(name, cost);
    return undefined;
  }

  /** @param {Measure} measure */
  total(measure) {
    return this.#totals[measure];
  }

  /** A rollback keeps the locks. */
  rollback() {
    for (const [name, cost] of this.costs) if (!cost.locks) this.charge(name, {});
  }

  /** How much is used of the closest limit. */
  percent() {
    const shares = MEASURES.map((measure) => this.#totals[measure] / LIMITS[measure].limit);
    if (this.#totals.documents > 0) shares.push(this.#totals.bytes / MAX_EDITS);
    return Math.min(Math.floor(100 * Math.max(...shares)), 100);
  }
}
