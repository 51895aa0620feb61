// Queries on test nodes, beyond wit/calls.json.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';
import { follow, json, map, register, sql, turn } from '@numax/sdk';
import { node } from '@numax/sdk/test';

const tables = { notes: { maps: 'note:*', columns: { title: 'text', tags: 'json' }, each: ['tags'] } };

function policyFile(t, text) {
  const dir = mkdtempSync(join(tmpdir(), 'numax-policy-'));
  t.after(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, 'policy.toml'), text);
  return join(dir, 'policy.toml');
}

test('a template binds its values', () => {
  node({}, { tables });
  const title = "'; DROP TABLE notes; --";
  map('note:a').set('title', title);
  assert.deepEqual(sql`SELECT id FROM notes WHERE title = ${title} LIMIT ${1}`, [{ id: 'a' }]);
  assert.throws(() => sql(['SELECT 1']), TypeError);
});

test('safe integers are numbers, and others are BigInts', () => {
  node({}, { tables });
  const row = sql`SELECT ${2 ** 53 - 1} AS safe, ${2 ** 53 - 1} + 1 AS large, ${-5n} AS small, ${true} AS yes, ${false} AS no, typeof(${1e20}) AS kind`;
  assert.deepEqual(row, [{ safe: 2 ** 53 - 1, large: 2n ** 53n, small: -5, yes: 1, no: 0, kind: 'real' }]);
  assert.throws(() => sql('SELECT ?', 2n ** 63n), { code: 'invalid' });
});

test('real numbers are exact', () => {
  node({}, { tables });
  for (const x of [0.1 + 0.2, 5e-324, -1.7976931348623157e308, Infinity, -Infinity]) assert.deepEqual(sql`SELECT ${x} AS x`, [{ x }]);
});

test('bytes and named placeholders bind, and undefined does not', () => {
  node({}, { tables });
  assert.deepEqual(sql('SELECT :a AS a, :b AS b, :a AS c', new Uint8Array([1]).buffer, null), [{ a: new Uint8Array([1]), b: null, c: new Uint8Array([1]) }]);
  assert.throws(() => sql('SELECT ?, ?', 1, undefined), { name: 'TypeError', message: /parameter 2 .* undefined/ });
  for (const x of [new Date(), [1], {}]) assert.throws(() => sql('SELECT ?', x), TypeError);
});

test('a row loses no column', () => {
  node({}, { tables });
  assert.deepEqual(Object.entries(sql('SELECT 1 AS __proto__')[0]), [['__proto__', 1]]);
  assert.throws(() => sql('SELECT 1 AS id, 2 AS id'), { code: 'invalid', message: /two columns named "id"/ });
});

test('rows by position keep columns of one name', () => {
  node({}, { tables });
  assert.deepEqual(sql.values('SELECT 1 AS id, ? AS id, NULL, ?', 'a', 2n ** 53n), [[1, 'a', null, 2n ** 53n]]);
  assert.deepEqual(sql.values`SELECT id FROM notes WHERE id = ${'a'}`, []);
});

test('large integers in JSON stay exact', () => {
  node({}, { tables: { users: { registers: 'user:*', columns: { n: 'integer' } } } });
  register('user:a').set('{"n":9007199254740993}');
  assert.deepEqual(sql('SELECT n FROM users'), [{ n: 9007199254740993n }]);
});

test('a query sees the writes of its turn', async () => {
  await node({}, { tables }).turn(() => {
    map('note:a').set('title', 'x');
    assert.deepEqual(sql('SELECT id FROM notes'), [{ id: 'a' }]);
    turn.rollback();
    assert.deepEqual(sql('SELECT id FROM notes'), []);
  });
});

test('tables follow the merged values after a partition', async () => {
  const [a, b] = [node({}, { tables }), node({}, { tables })];
  const tags = (where) => where.turn(() => sql('SELECT value FROM notes_tags').map(({ value }) => value));
  await a.turn(() => map('note:a').set('tags', json(['red'])));
  await b.turn(() => map('note:a').set('tags', json(['blue'])));
  assert.deepEqual([await tags(a), await tags(b)], [['red'], ['blue']]);
  await a.sync(b);
  assert.deepEqual([await tags(a), await tags(b)], [['blue'], ['blue']]);
});

test('a live query is checked, in both forms', async () => {
  const status = async (query) => (await node({ default: { fetch: () => new Response(follow(query)) } }, { tables }).fetch('/')).status;
  assert.equal(await status(sql.live('SELECT id FROM notes WHERE id = ?', 'a')), 200);
  assert.equal(await status(sql.live`SELECT id FROM notes WHERE id = ${'a'}`), 200);
  assert.equal(await status(sql.live('SELECT missing FROM notes')), 500);
});

test('tables come from a policy', (t) => {
  const text = '[capabilities]\nmaps = ["a:*"]\n[tables.orders]\nmaps = "a:*"\ncolumns = { b = "integer", a = "text" }';
  node({}, { policy: pathToFileURL(policyFile(t, text)) });
  map('a:1').set('b', '2');
  assert.deepEqual(Object.entries(sql('SELECT * FROM orders')[0]), [['id', '1'], ['b', 2], ['a', null]]);
  assert.throws(() => node({}, { tables: { orders: {} } }), /`tables.orders` has no source/);
});

test("search terms find all words of a user's text, and the last as a prefix", () => {
  node({}, { tables: { notes: { maps: 'note:*', columns: { title: 'text' }, search: ['title'] } } });
  map('note:a').set('title', 'E-mail or dragons 在北京');
  const count = (text) => sql`SELECT id FROM notes_search WHERE notes_search MATCH ${sql.searchTerms(text)}`.length;
  for (const text of ['e-mail drag', ' OR "drag ', '(mail* - ^dragons:', 'or\0mail\ud83d', '北京\u3000dr']) assert.equal(count(text), 1, text);
  for (const text of ['', ' ', '"', '*', 'drag mail', 'mail NOT x', 'title:mail']) assert.equal(count(text), 0, text);
  assert.throws(() => sql.searchTerms(undefined), TypeError);
});
