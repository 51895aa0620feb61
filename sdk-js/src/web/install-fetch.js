// The global `fetch`. Bundled only if the module uses it.

import { call } from '../errors.js';
import { fetchRequest } from '../outgoing.js';
import { define } from './idl.js';
import { Request } from './request.js';

/** Libraries recognise a network error by this type and message, which are those of Node.js. @param {Error} cause */
const toError = (cause) => new TypeError('fetch failed', { cause });

define(globalThis, {
  /** @param {ConstructorParameters<typeof Request>} args */
  fetch: async (...args) => call(fetchRequest, new Request(...args), { toError }),
});
