// Seeded random edits of every kind of Yjs content, and that content as the node shows it.

import { isDeepStrictEqual } from 'node:util';
import * as Y from 'yjs';

export const WORDS = ['a', 'Wörter ', '漢字', '😀', '"\\\n', 'long '.repeat(80)];
const VALUES = [null, true, -7, 1.5, 0.1, 2 ** 40, 'é', { z: [1, { y: null }], a: '' }, new Uint8Array([0, 255])];

export function generator(seed) {
  let state = Math.imul(seed, 0x9e3779b9);
  return (below) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

export const parts = (doc) => ({
  text: doc.getText('text'),
  quill: doc.getText('quill'),
  map: doc.getMap('map'),
  list: doc.getArray('list'),
  default: doc.getXmlFragment('default'),
});

/** A value as `docs.json` shows it. */
function json(value) {
  const object = (entries) => Object.fromEntries(entries.map(([key, it]) => [key, json(it)]));
  if (value instanceof Y.Text) {
    const delta = [];
    for (const operation of value.toDelta()) {
      const last = delta.at(-1);
      const areStrings = typeof last?.insert === 'string' && typeof operation.insert === 'string';
      if (areStrings && isDeepStrictEqual(last.attributes, operation.attributes)) last.insert += operation.insert;
      else delta.push(operation);
    }
    return delta;
  }
  if (value instanceof Y.XmlElement) {
    return { name: value.nodeName, attrs: object(Object.entries(value.getAttributes())), children: value.toArray().map(json) };
  }
  if (value instanceof Y.Array || value instanceof Y.XmlFragment) return value.toArray().map(json);
  if (value instanceof Y.XmlHook) return object([...value, ['$hook', value.hookName]]);
  if (value instanceof Y.Map) return object([...value]);
  if (value instanceof Y.Doc) return { guid: value.guid };
  return value instanceof Uint8Array ? { base64: Buffer.from(value).toString('base64') } : value;
}

export function content(doc) {
  const all = Object.entries(parts(doc)).map(([name, part]) => [name, json(part)]);
  return Object.fromEntries(all.filter(([, part]) => Object.keys(part).length > 0));
}

export function contentOf(updates) {
  const doc = new Y.Doc();
  updates.forEach((update) => Y.applyUpdate(doc, update));
  return content(doc);
}

/** Makes one random edit in a shared type or below it. */
export function edit(type, random) {
  const pick = (choices) => choices[random(choices.length)];
  const shared = () => pick([new Y.Map(), new Y.Array(), new Y.Text('nested'), new Y.Doc({ guid: `${random(1e9)}` })]);
  const value = () => (random(3) ? pick(VALUES) : shared());
  const child = pick(type instanceof Y.Map ? [...type.values()] : (type.toArray?.() ?? []));
  if (child instanceof Y.AbstractType && random(4)) return edit(child, random);
  if (type instanceof Y.Map) return random(4) ? type.set(pick('abc'), value()) : type.delete(pick('abc'));
  const at = random(type.length + 1);
  const length = random(Math.min(type.length - at, pick([3, 300])) + 1);
  if (random(4) === 0) return type.delete(at, length);
  if (type instanceof Y.Array) return type.insert(at, [value(), value(), value()]);
  if (type instanceof Y.XmlElement && random(3) === 0) return type.setAttribute(pick('xy'), pick(VALUES));
  if (type instanceof Y.XmlFragment) return type.insert(at, [pick([new Y.XmlElement('p'), new Y.XmlText('xml'), new Y.XmlHook('h')])]);
  if (random(3) === 0) return type.format(at, length, pick([{ bold: true }, { bold: null }, { link: { href: '/', n: 1 } }]));
  return random(8) ? type.insert(at, pick(WORDS)) : type.insertEmbed(at, { image: 'x.png' });
}
