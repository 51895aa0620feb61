// Errors, and the answers that they become.

import { turn } from '#host';

/** The answer to what a refused call prevented. */
const STATUS = { denied: 403, invalid: 400, quota: 429, unavailable: 503 };

/** What the client is told of a denial: the line that is missing in the policy is for the operator. */
const shown = (e) => (e.code === 'denied' ? 'denied' : e.message);

export const plain = (status, text) =>
  new Response(`${text}\n`, { status, headers: { 'content-type': 'text/plain; charset=utf-8' } });

/** The first line for a thrown value. `String` hides the fields of a plain object, and throws for some. */
function headline(e) {
  try {
    const isPlain = typeof e === 'object' && e !== null && [Object.prototype.toString, undefined].includes(e.toString);
    return isPlain ? JSON.stringify(e) : String(e);
  } catch {
    return 'a value that cannot be printed';
  }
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
    return plain(this.status, shown(this));
  }
}

export class NumaxError extends HttpError {
  constructor(code, detail) {
    super(STATUS[code], `${code}: ${detail}`);
    this.name = 'NumaxError';
    this.code = code;
    this.detail = detail;
  }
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
