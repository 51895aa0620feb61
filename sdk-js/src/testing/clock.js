// Shows a handler the clock of its test node.

import { currentCall } from '../parity.js';
import { intercept } from './globals.js';

/** The time on the caller's node, if a test has set it. */
const nodeTime = () => currentCall()?.node.now;

export function installClock() {
  intercept(Date, 'now', (call, original) => call.node.now ?? original());
  intercept(performance, 'now', (call, original) => original() + call.node.skipped);
  globalThis.Date = new Proxy(Date, {
    construct: (date, args, subclass) => Reflect.construct(date, args.length === 0 && nodeTime() !== undefined ? [nodeTime()] : args, subclass),
    apply: () => new Date().toString(),
  });
  Date.prototype.constructor = Date;

  // Without an argument, these format the current time.
  const { prototype } = Intl.DateTimeFormat;
  intercept(prototype, 'formatToParts', (call, original, date = call.node.now) => original(date));
  const { get } = Object.getOwnPropertyDescriptor(prototype, 'format') ?? {};
  Object.defineProperty(prototype, 'format', {
    get() {
      const format = get?.call(this);
      return (date = nodeTime()) => format(date);
    },
  });
}
