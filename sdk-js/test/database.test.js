// The database and its drivers on test nodes. `cargo xtask test --others drizzle_and_kysely` tests the libraries themselves.

import assert from 'node:assert/strict';
import test from 'node:test';
import { SqliteError, database, sql } from '@numax/sdk';
import { node } from '@numax/sdk/test';

const policy = new URL('database/policy.toml', import.meta.url);

const JOIN = 'SELECT users.id, posts.id FROM users JOIN posts ON posts.author = users.id';

/** A test whose body is one turn on a new node, which has the user 1 and her post 7. */
const inTurn = (name, body) => test(name, () => node({}, { policy }).turn(() => {
  database.execute("INSERT INTO users (name) VALUES ('ada')");
  database.execute("INSERT INTO posts (id, author, title) VALUES (7, 1, 'first')");
  return body();
}));

const names = () => database.execute('SELECT name FROM users ORDER BY id').rows.flat();

inTurn('a statement reports its rows, its changes and the last id', () => {
  assert.deepEqual(database.execute('INSERT INTO users (name) VALUES (?), (?)', 'bob', 'eve'), { columns: [], rows: [], changes: 2, lastId: 3 });
  assert.deepEqual(database.execute`UPDATE users SET credits = ${5} WHERE name = ${'bob'} RETURNING id, credits`, {
    columns: ['id', 'credits'], rows: [[2, 5]], changes: 1, lastId: undefined,
  });
  assert.deepEqual(database.execute(JOIN), { columns: ['id', 'id'], rows: [[1, 7]], changes: 0, lastId: undefined });
  assert.deepEqual(sql('SELECT count(*) AS n FROM users'), [{ n: 3 }]);
});

inTurn('values are stored exactly', () => {
  for (const value of [null, -5, 2 ** 53 - 1, 2n ** 53n, -(2n ** 63n), 0.1 + 0.2, Infinity, '', '"\\\0é😀', new Uint8Array([0, 255])]) {
    database.execute('UPDATE users SET extra = ?', value);
    assert.deepEqual(database.execute('SELECT extra FROM users').rows, [[value]]);
  }
  assert.equal(database.execute("INSERT INTO users (id, name) VALUES (?, 'big')", 2n ** 60n).lastId, 2n ** 60n);
  assert.throws(() => database.execute('SELECT ?', undefined), TypeError);
});

inTurn("an error has SQLite's code and message, and the turn goes on", () => {
  for (const [statement, code, message] of [
    ["INSERT INTO users (name) VALUES ('bob'), ('ada')", 'SQLITE_CONSTRAINT_UNIQUE', 'UNIQUE constraint failed: users.name'],
    ["INSERT INTO users (id, name) VALUES (1, 'bob')", 'SQLITE_CONSTRAINT_PRIMARYKEY', 'UNIQUE constraint failed: users.id'],
    ['UPDATE users SET name = NULL', 'SQLITE_CONSTRAINT_NOTNULL', 'NOT NULL constraint failed: users.name'],
    ['UPDATE users SET credits = -1', 'SQLITE_CONSTRAINT_CHECK', 'CHECK constraint failed: credits >= 0'],
    ['DELETE FROM users', 'SQLITE_CONSTRAINT_FOREIGNKEY', 'FOREIGN KEY constraint failed'],
    ["INSERT INTO users (id, name) VALUES ('x', 'bob')", 'SQLITE_MISMATCH', 'datatype mismatch'],
    ['SELECT * FROM missing', 'SQLITE_ERROR', 'no such table: missing'],
  ]) {
    assert.throws(() => database.execute(statement), { name: 'SqliteError', code, message });
  }
  assert.throws(() => database.execute('SELEKT'), SqliteError);
  assert.throws(() => database.execute('DROP TABLE posts'), { name: 'NumaxError', code: 'invalid' });
  assert.deepEqual(names(), ['ada']);
});

inTurn('a D1 statement returns objects, arrays or its first row', async () => {
  const d1 = database.d1();
  const user = d1.prepare('SELECT id, name FROM users WHERE name = ?');
  const [ada, nobody] = [user.bind('ada'), user.bind('nobody')];
  assert.deepEqual(await ada.all(), { success: true, results: [{ id: 1, name: 'ada' }], meta: { changes: 0, last_row_id: 0 } });
  assert.deepEqual([await ada.first(), await ada.first('id'), await nobody.first()], [{ id: 1, name: 'ada' }, 1, null]);
  await assert.rejects(ada.first('missing'), { code: 'invalid' });
  assert.deepEqual(await d1.prepare(JOIN).raw(), [[1, 7]]);
  assert.deepEqual(await d1.prepare(JOIN).raw({ columnNames: true }), [['id', 'id'], [1, 7]]);
  const insert = d1.prepare("INSERT INTO users (name) VALUES ('bob')");
  assert.deepEqual((await insert.run()).meta, { changes: 1, last_row_id: 2 });
  await assert.rejects(insert.run(), { code: 'SQLITE_CONSTRAINT_UNIQUE' });
});

inTurn('a batch runs all statements or none, also inside a transaction', async () => {
  const d1 = database.d1();
  const add = (...list) => d1.batch(list.map((name) => d1.prepare('INSERT INTO users (name) VALUES (?)').bind(name)));
  await assert.rejects(add('bob', 'ada'), { code: 'SQLITE_CONSTRAINT_UNIQUE' });
  await assert.rejects(add('bob', undefined), TypeError);
  database.execute('BEGIN');
  assert.deepEqual((await add('eve', 'kim')).map(({ meta }) => meta.changes), [1, 1]);
  await assert.rejects(add('bob', 'eve'), SqliteError);
  database.execute('COMMIT');
  assert.deepEqual(names(), ['ada', 'eve', 'kim']);
});

inTurn('the rows of a batch keep every column in its position', async () => {
  const d1 = database.d1();
  const statements = [JOIN, "SELECT 'a' AS name, 2, 1, 1", 'SELECT 1 AS id, 2 AS "id:0", 3 AS id'];
  const [join, numbers, taken] = (await d1.batch(statements.map((text) => d1.prepare(text)))).map(({ results }) => results[0]);
  assert.deepEqual(Object.entries(join), [['id:0', 1], ['id', 7]]);
  assert.deepEqual([Object.values(numbers), Object.values(taken)], [['a', 2, 1, 1], [1, 2, 3]]);
});

inTurn('a better-sqlite3 statement takes its parameters as arguments or in an array', () => {
  const { prepare } = database.sqlite();
  assert.deepEqual(prepare('INSERT INTO users (name, extra) VALUES (?, ?)').run(['bob', new Uint8Array([1])]), { changes: 1, lastInsertRowid: 2 });
  const users = prepare('SELECT name FROM users WHERE id BETWEEN ? AND ? ORDER BY id');
  assert.deepEqual(users.all(1, 2), [{ name: 'ada' }, { name: 'bob' }]);
  assert.deepEqual([...users.iterate([2, 2])], [{ name: 'bob' }]);
  assert.deepEqual([users.get(1, 2), users.get(3, 4)], [{ name: 'ada' }, undefined]);
  assert.deepEqual(prepare(JOIN).all(), [{ id: 7 }]);
});

test('a statement is a reader if it returns rows', () => {
  const isReader = (text) => database.sqlite().prepare(text).reader;
  for (const text of [
    'select 1', ' /* delete */ -- update\n SELECT 1', 'VALUES (1)', 'pragma table_info(users)', 'explain delete from users',
    "with a as (select replace('insert into', 'a', 'b') as \"update\", :delete) select * from a",
    'delete from users returning*', "with a as (select 1) update users set name = 'it''s' RETURNING id",
  ]) assert.equal(isReader(text), true, text);
  for (const text of [
    '', 'begin', "insert into users (name) values ('returning')", 'update users set [returning] = 1, `returning` = :returning -- returning',
    'with a as (select 1) replace into users select * from a', 'with a as (select 1) delete from users', 'update users set is_returning = 1',
  ]) assert.equal(isReader(text), false, text);
});

const app = {
  default: {
    fetch(request) {
      const { pathname, search } = new URL(request.url);
      database.execute('INSERT INTO users (name) VALUES (?)', pathname.slice(1));
      if (search) database.execute('UPDATE users SET credits = -1');
      return new Response();
    },
  },
};

test("an uncaught error of SQLite rolls the request's writes back", async (t) => {
  t.mock.method(console, 'error', () => {});
  const here = node(app, { policy });
  assert.deepEqual([(await here.fetch('/ada')).status, (await here.fetch('/bob?overdraw')).status], [200, 500]);
  assert.deepEqual(await here.turn(names), ['ada']);
});

test('without a majority, only a table that merges takes writes', async (t) => {
  t.mock.method(console, 'error', () => {});
  const [a, b] = [node(app, { policy }), node(app, { policy })];
  await a.sync(b);
  await a.cut(b);
  assert.equal((await a.fetch('/ada')).status, 503);
  await a.turn(() => database.execute("INSERT INTO notes VALUES ('a', 'written while cut off')"));
  await a.sync(b);
  assert.deepEqual(await b.turn(() => [names(), sql.values('SELECT id FROM notes')]), [[], [['a']]]);
});
