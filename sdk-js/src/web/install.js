// Replaces the engine's web APIs where they differ from the standards. `numax build` imports this before the module.

import { installAbort } from './abort.js';
import { Headers } from './headers.js';
import { define, expose } from './idl.js';
import { Request } from './request.js';
import { Response } from './response.js';
import { installStableBytes } from './stable-bytes.js';
import { installStreams } from './streams.js';

installAbort();
installStableBytes();
installStreams();
expose({ Headers, Request, Response });
// These lack `Symbol.toStringTag`, by which libraries such as axios recognise them.
expose({ AbortController, AbortSignal, EventTarget, FormData, TransformStream, URL, URLSearchParams, WritableStream });

/** @param {ConstructorParameters<typeof URL>} args */
function parse(...args) {
  try {
    return new URL(...args);
  } catch {
    return null;
  }
}

/** @param {ConstructorParameters<typeof URL>} args */
const canParse = (...args) => parse(...args) !== null;

define(URL, { parse, canParse });

/** The engine throws a RangeError for bad input. @type {(native: (text: string) => string) => (text: string) => string} */
const withStandardError = (native) => (text) => {
  try {
    return native(text);
  } catch (error) {
    throw error instanceof RangeError ? new DOMException('Invalid character', 'InvalidCharacterError') : error;
  }
};

define(globalThis, { atob: withStandardError(atob), btoa: withStandardError(btoa) });

// Only the engine's fetch event gives it a value. Libraries that find it take it for the address of a page.
Reflect.deleteProperty(globalThis, 'location');
