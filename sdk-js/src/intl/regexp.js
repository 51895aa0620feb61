// Property escapes in regular expressions. `RegExp` replaces each with its ranges, and the bundler turns literals that have one
// into calls of `RegExp`.

import { define } from './locales.js';

/** @import { PropertyTable } from './types.js' */

const CODE_POINTS = 0x110000;
const MAX_CACHED = 100;

/** A property escape, another escape, or a bracket. */
const TOKEN = /\\([pP])\{([^}]*)\}|\\.|[[\]]/gs;

/** @type {PropertyTable} */
let table;

/** @type {Map<string, string>} */
const expanded = new Map();

/**
 * Recent expressions. A literal in a loop would otherwise be expanded and parsed on each pass.
 * @type {Map<string, RegExp>}
 */
const cached = new Map();

/** @param {string} property Such as `L` or `Script=Greek`. */
function lookUp(property) {
  const [name, value] = [property.slice(0, property.indexOf('=')), property.slice(property.indexOf('=') + 1)];
  const { names, values } = table;
  const index = value === property ? (values.General_Category[value] ?? values[''][value]) : values[names[name] ?? name]?.[value];
  return typeof index === 'number' ? index : undefined;
}

/**
 * The content of a character class for a set or its complement.
 * @type {(index: number, negated: boolean) => string}
 */
function ranges(index, negated) {
  const key = `${index} ${negated}`;
  let text = expanded.get(key);
  if (text !== undefined) return text;
  let point = 0;
  const inner = JSON.parse(table.sets[index]).map((/** @type {number} */ distance) => (point += distance));
  const bounds = negated ? [0, ...inner, CODE_POINTS] : inner;
  text = '';
  for (let i = 0; i < bounds.length; i += 2) {
    if (bounds[i] < bounds[i + 1]) text += `\\u{${bounds[i].toString(16)}}-\\u{${(bounds[i + 1] - 1).toString(16)}}`;
  }
  expanded.set(key, text);
  return text;
}

/** @type {(source: string, hasSets: boolean) => string} */
function expand(source, hasSets) {
  let inClass = false;
  return source.replace(TOKEN, (token, letter, property) => {
    if (token === '[' || token === ']') inClass = token === '[';
    if (!letter) return token;
    const [index, negated] = [lookUp(property), letter === 'P'];
    if (index === undefined || (table.strings[index] && !hasSets)) throw new SyntaxError(`invalid property ${token} in regular expression`);
    // With the flag v, classes nest.
    if (hasSets) return `[${negated ? '^' : ''}${ranges(index, false)}${table.strings[index] ? `\\q{${table.strings[index]}}` : ''}]`;
    return inClass ? ranges(index, negated) : `[${ranges(index, negated)}]`;
  });
}

const Native = RegExp;

/** @type {(args: any[], subclass: Function) => RegExp} */
function construct(args, subclass) {
  const [pattern, flags = pattern?.flags ?? ''] = args;
  const source = pattern instanceof Native ? pattern.source : String(pattern);
  if (!source.includes('\\p{') && !source.includes('\\P{')) return Reflect.construct(Native, args, subclass);
  if (!flags.includes('u') && !flags.includes('v')) return Reflect.construct(Native, [source, flags], subclass);
  const key = `${flags}/${source}`;
  if (!cached.has(key)) {
    if (cached.size === MAX_CACHED) cached.clear();
    cached.set(key, new Native(expand(source, flags.includes('v')), flags));
  }
  const regexp = Reflect.construct(Native, [cached.get(key)], subclass);
  return Object.defineProperty(regexp, 'source', { value: source, configurable: true });
}

/**
 * @param {PropertyTable} properties
 * @param {string[]} named The properties that the source names. They are expanded now, and not in each instance.
 */
export function installPropertyEscapes(properties, named) {
  table = properties;
  for (const index of named.map(lookUp)) if (index !== undefined) ranges(index, false);
  /** @type {RegExpConstructor} */
  const wrapped = new Proxy(Native, {
    construct: (_target, args, subclass) => construct(args, subclass === wrapped ? Native : subclass),
    apply: (_target, _this, args) => (args[0] instanceof Native && args[1] === undefined ? args[0] : construct(args, Native)),
    // `Symbol.species` is the engine's constructor, so that `split` and `matchAll` keep their fast paths.
    get: (target, key, receiver) => Reflect.get(target, key, receiver === wrapped ? target : receiver),
  });
  define(globalThis, { RegExp: wrapped });
  define(Native.prototype, { constructor: wrapped });
}
