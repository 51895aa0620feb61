// Errors, and the answers that they become.

import { turn } from '#host';

/** The status for each error of the host. An invalid argument is the module's mistake, wherever its value came from. */
const STATUS = { denied: 403, invalid: 500, quota: 429, unavailable: 503 };

/** What the client is told in place of details that can name nodes, flags or lines of the policy. */
const SHOWN = { denied: 'denied', invalid: 'internal error', quota: 'over quota; try again later', unavailable: 'temporarily unavailable; try again' };

/** How SQLite's errors begin for a search text, a pattern or a LIMIT that it cannot use. */
const BAD_VALUES = ['fts5', 'unterminated string', 'unknown special query', 'expected integer', 'LIKE or GLOB pattern too complex', 'datatype mismatch'];

const NO_COLUMN = 'no such column: ';

export function plain(status, text) {
  const headers = { 'content-type': 'text/plain; charset=utf-8' };
  return new Response(`${text}\n`, { status, headers: status === 503 ? { ...headers, 'retry-after': '1' } : headers });
}

/** The first line for a thrown value. `String` hides the fields of a plain object, and throws for some. */
export function headline(e) {
  try {
    const isPlain = typeof e === 'object' && e !== null && [Object.prototype.toString, undefined].includes(e.toString);
    return isPlain ? JSON.stringify(e) : String(e);
  } catch {
    return 'a value that cannot be printed';
  }
}

/**
 * The headlines of an error and its causes. That of a failed `fetch` says nothing without its cause.
 * @type {(e: any, causes?: number) => string}
 */
export function withCauses(e, causes = 4) {
  return e?.cause instanceof Error && causes > 0 ? `${headline(e)}; caused by ${withCauses(e.cause, causes - 1)}` : headline(e);
}

/** An error with its stack and causes. The stack of some engines begins with the message, that of others lacks it. */
export function describe(e, causes = 4) {
  const stack = String(e?.stack ?? '');
  const text = (stack.startsWith(headline(e)) ? stack : `${headline(e)}\n${stack}`).trimEnd();
  return e?.cause instanceof Error && causes > 0 ? `${text}\ncaused by ${describe(e.cause, causes - 1)}` : text;
}

export const report = (e) => console.error(describe(e));

export const reportRejection = (reason) => console.error(`unhandled rejection: ${describe(reason)}`);

/** Milliseconds from which a timer counts as a timeout, which a handler may leave pending without a warning. */
export const LONG_TIMER = 1000;

/** `origin` is an error without a message, made where the timer was set. */
export function reportTimer(origin) {
  const frames = describe(origin).replace(/^.*/, '');
  // A package may leave a timer for its own purposes, as React does. A forgotten `await` is at most one call away from the timer.
  const callers = frames.split('\n').filter((frame) => frame && !frame.includes('/src/testing/'));
  if ([callers[0], callers[1]].every((frame) => frame?.includes('node_modules'))) return;
  console.warn(`the handler ended before a timer fired, so the code after it may never run; await the timer or clear it${frames}`);
}

export class HttpError extends Error {
  constructor(status, message = '') {
    super(message);
    this.name = 'HttpError';
    this.status = status;
  }
  /** Hono asks an error for its answer, and so does `serve`. */
  getResponse() {
    turn.rollback();
    if (this.status >= 500 || this instanceof NumaxError) report(this);
    return plain(this.status, this instanceof NumaxError ? this.publicMessage : this.message);
  }
}

export class NumaxError extends HttpError {
  constructor(code, detail) {
    super(STATUS[code], `${code}: ${detail}`);
    this.name = 'NumaxError';
    this.code = code;
    this.detail = detail;
    this.publicMessage = SHOWN[code];
  }
}

/**
 * Gives a query's error `invalid` the status 400 if a parameter is wrong. Only SQLite can validate a client's search text.
 * @type {(error: unknown, parameters: unknown[]) => unknown}
 */
export function queryError(error, parameters) {
  if (!(error instanceof NumaxError && error.code === 'invalid')) return error;
  const { detail } = error;
  // A search for `e-mail` or `to:ada` names a column.
  const isSearched = detail.startsWith(NO_COLUMN) && parameters.some((x) => typeof x === 'string' && x.includes(detail.slice(NO_COLUMN.length)));
  const isValue = isSearched || (parameters.length > 0 && BAD_VALUES.some((start) => detail.startsWith(start)));
  return isValue ? Object.assign(error, { status: 400, publicMessage: 'invalid search text or value' }) : error;
}

/** Why the host cannot be called now. */
let refused;
export const refuse = (why) => {
  refused = why;
};
export const hostIsAvailable = () => refused === undefined;

/** Runs once, before the host is called again. */
let before;
export const beforeNextCall = (f) => {
  before = f;
};

/**
 * Calls the host. The engine throws the error of a result as an object that is no Error and has a `payload`; ours become a
 * NumaxError, everything else goes on as it is.
 */
export function call(f, ...args) {
  if (refused) throw new Error(refused);
  if (before) {
    const first = before;
    before = undefined;
    first();
  }
  try {
    return f(...args);
  } catch (e) {
    const { tag, val } = e?.payload ?? {};
    throw Object.hasOwn(STATUS, tag ?? '') ? new NumaxError(tag, val) : e;
  }
}

/** What a module's `fetch` has returned, if it can be sent. */
export function checkedResponse(response) {
  if (!(response instanceof Response)) {
    throw new TypeError(`fetch must return a Response, not ${response === null ? 'null' : typeof response}`);
  }
  if (response.status === 0) throw new TypeError('fetch has returned Response.error()');
  return response;
}

/** The response for what a module's `fetch` has thrown. The host rolls back a turn that responds with 500 or more. */
export function errorResponse(e) {
  if (e instanceof HttpError) return e.getResponse();
  report(e);
  return plain(500, 'internal error');
}
