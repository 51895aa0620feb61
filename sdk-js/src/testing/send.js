// The SDK's `fetch` in tests, in place of ../outgoing.js.

import { currentCall } from '../parity.js';
import { beforeFetch } from './waits.js';

/** Node.js does not show whether a Request was given its signal, so the default timeout stays. */
export const hasOwnSignal = () => false;

/** @type {(request: Request, timeout?: number) => Promise<Response>} */
export async function send(request, timeout) {
  const whole = async () => {
    const signal = timeout === undefined ? request.signal : AbortSignal.any([request.signal, AbortSignal.timeout(timeout)]);
    const response = await fetch(request, { signal });
    await response.clone().arrayBuffer();
    return response;
  };
  const caller = currentCall();
  if (!caller) return whole();
  beforeFetch(request.url);
  caller.count('unfinished', 1);
  return caller.wait(whole).finally(() => caller.count('unfinished', -1));
}
