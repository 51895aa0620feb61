// The `body` of a message whose content is in memory.
//
// A stream of the engine is slow to make, and middleware often only passes a body on, as in `new Response(old.body, old)`.
// So such a body is a stand-in with the prototype of ReadableStream. The native stream is made when a method needs it.

import { define } from './idl.js';

/** The key of a stand-in's state. */
const LAZY = Symbol('lazy');

const { prototype } = ReadableStream;

/** @template Source */
export class LazyStream {
  /**
   * @param {Source} source
   * @param {(source: Source) => ReadableStream} open makes the native stream
   */
  constructor(source, open) {
    this.source = source;
    this.open = open;
    /** @type {ReadableStream | undefined} */
    this.native = undefined;
    this.isTaken = false;
  }

  /** @returns {ReadableStream} */
  standIn() {
    const stream = Object.create(prototype);
    stream[LAZY] = this;
    return stream;
  }

  /** Returns the source in place of reading the stream, which then stays locked. */
  take() {
    if (!this.isTaken) this.native?.getReader();
    this.isTaken = true;
    return this.source;
  }

  opened() {
    if (this.native) return this.native;
    this.native = this.open(this.source);
    if (this.isTaken) this.native.getReader();
    return this.native;
  }
}

/**
 * The state of a stand-in, or undefined for any other value.
 * @type {(stream: any) => LazyStream<any> | undefined}
 */
export const lazyOf = (stream) => stream?.[LAZY];

/**
 * The native stream of a stand-in. Any other value stays as it is.
 * @type {(stream: any) => any}
 */
const unwrap = (stream) => stream?.[LAZY]?.opened() ?? stream;

/** Makes each native function that takes a stream accept a stand-in. Call this after all other changes to these functions. */
export function acceptLazyStreams() {
  /** @type {Record<string, any>} */
  const methods = prototype;
  for (const name of ['cancel', 'getReader', 'pipeTo', 'tee']) {
    const method = methods[name];
    /** @param {unknown[]} args */
    methods[name] = function (...args) {
      return method.apply(unwrap(this), args);
    };
  }

  const { pipeThrough } = methods;
  /** @type {(this: unknown, pair: ReadableWritablePair, options: unknown) => unknown} */
  methods.pipeThrough = function (pair, options) {
    const readable = pair?.readable;
    if (!lazyOf(readable)) return pipeThrough.call(unwrap(this), pair, options);
    pipeThrough.call(unwrap(this), { readable: unwrap(readable), writable: pair.writable }, options);
    return readable;
  };

  const locked = Object.getOwnPropertyDescriptor(prototype, 'locked')?.get;
  Object.defineProperty(prototype, 'locked', {
    get() {
      const lazy = lazyOf(this);
      return lazy && !lazy.native ? lazy.isTaken : locked?.call(lazy?.native ?? this);
    },
  });

  for (const [name, Reader] of Object.entries({ ReadableStreamDefaultReader, ReadableStreamBYOBReader })) {
    const constructor = new Proxy(Reader, { construct: (target, [stream], type) => Reflect.construct(target, [unwrap(stream)], type) });
    define(Reader.prototype, { constructor });
    define(globalThis, { [name]: constructor });
  }
}
