// What a router calls when it has caught an error of the app. The build inserts the calls: see tools/routers.mjs.

import { turn } from '#host';
import { call, hostIsAvailable } from './errors.js';

/**
 * Rolls the turn back, before the router turns the error into a response. A thrown redirect is not a failure.
 * @template T
 * @param {T & { status?: unknown }} error
 * @returns {T}
 */
export function caught(error) {
  const status = error?.status;
  const isRedirectOrSuccess = typeof status === 'number' && status >= 200 && status < 400;
  if (!isRedirectOrSuccess && hostIsAvailable()) call(turn.rollback);
  return error;
}
