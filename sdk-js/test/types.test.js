import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import * as numax from '@numax/sdk';

const types = readFileSync(new URL('../src/index.d.ts', import.meta.url), 'utf8');

test('the types describe what is exported, and nothing else', () => {
  const described = Array.from(types.matchAll(/^export (?:function|const|class) (\w+)/gm), ([, name]) => name);
  assert.deepEqual([...new Set(described)].sort(), Object.keys(numax).sort());
});

test('the types describe every method', () => {
  const members = (name) => {
    const [, base, text] = new RegExp(`^export interface ${name}(?:<.*?>)?(?: extends (\\w+)[^{]*)? {\\n(.*?)^}`, 'ms').exec(types);
    const own = Array.from(text.matchAll(/^  (?:readonly )?(\w+)[(:?<]/gm), ([, member]) => member);
    return base && base !== 'Iterable' ? [...members(base), ...own] : own;
  };
  const real = (value) => {
    const names = Object.keys(value);
    for (let p = Object.getPrototypeOf(value); p !== Object.prototype; p = Object.getPrototypeOf(p)) names.push(...Object.getOwnPropertyNames(p));
    return [...new Set(names)].filter((name) => !['constructor', 'calls', 'show', 'prefix', 'within'].includes(name)).sort();
  };
  const { counter, counters, doc, docs, list, local, map, pnCounter, register, registers, set } = numax;
  const described = {
    Counter: counter('a'), PnCounter: pnCounter('a'), Register: register('a'), SharedMap: map('a'), SharedSet: set('a'), SharedList: list('a'),
    Doc: doc('a'), Part: doc('a').text(), Local: local, Keys: docs(), Entries: registers(), Tallies: counters(),
    Expiring: numax.expiring('a'), SharedBlob: numax.blob('a'), Blobs: numax.blobs(), Database: numax.database,
  };
  for (const [name, value] of Object.entries(described)) assert.deepEqual([...new Set(members(name))].sort(), real(value), name);
});
