// The options of a test node. The test host checks the policy, the tables and the queues.

import { dirname, isAbsolute, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

/** @import { Options } from '../testing.d.ts' */
/** @import { PolicySource } from './node-state.js' */

/** The folder of the nearest caller outside the SDK, if it has a file. */
function callerFolder() {
  const { prepareStackTrace, stackTraceLimit } = Error;
  try {
    Error.prepareStackTrace = (_, frames) => frames;
    Error.stackTraceLimit = 10;
    const frames = /** @type {NodeJS.CallSite[]} */ (/** @type {unknown} */ (new Error().stack));
    const names = frames.map((frame) => frame.getFileName() ?? '');
    const files = names.map((name) => (name.startsWith('file:') ? fileURLToPath(name) : name));
    const sdk = fileURLToPath(new URL('..', import.meta.url));
    const caller = files.find((file) => isAbsolute(file) && !file.startsWith(sdk));
    return caller && dirname(caller);
  } finally {
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  }
}

/** @type {(options: Options) => PolicySource} */
function policySource({ policy, tables, queues }) {
  if (policy !== undefined && tables !== undefined) throw new TypeError('pass a test node either policy or tables, not both');
  if (policy !== undefined && queues !== undefined) throw new TypeError('pass a test node either policy or queues, not both');
  if (policy !== undefined) return { file: typeof policy === 'string' ? resolve(policy) : fileURLToPath(policy) };
  if (tables === undefined && queues === undefined) return { near: [callerFolder() ?? resolve(), resolve()] };
  return { tables: JSON.stringify(tables), queues: JSON.stringify(queues) };
}

/** @param {Options} options */
export function checkedOptions({ env, maxBody = 16 << 20, interleave = false, policy, tables, queues, ...others }) {
  const [unknown] = Object.keys(others);
  if (unknown) throw new TypeError(`a test node has no option ${unknown}; its options are env, maxBody, interleave, policy, tables and queues`);
  if (!Number.isSafeInteger(maxBody) || maxBody < 0) throw new TypeError(`maxBody must be a number of bytes, not ${maxBody}`);
  const settings = env && Object.entries(env).filter(([, value]) => value !== undefined);
  return {
    env: settings && Object.fromEntries(settings.map(([name, value]) => [name, String(value)])),
    maxBody,
    interleave: Boolean(interleave),
    policy: policySource({ policy, tables, queues }),
  };
}
