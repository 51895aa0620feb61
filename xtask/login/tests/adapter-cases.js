// What Better Auth's suites leave out. This file is the module that adapter.test.js runs on real nodes.

import { apiKey } from '@better-auth/api-key';
import { map, sql } from '@numax/sdk';
import { betterAuth, numaxAdapter } from '@numax/sdk/better-auth';

export const options = {
  plugins: [apiKey(), {
    id: 'shop',
    schema: {
      order: {
        fields: {
          code: { type: 'string', required: false, unique: true },
          shelf: { type: 'string' },
          place: { type: 'number' },
          left: { type: 'number', required: false },
          'is-paid': { type: 'boolean', required: false },
          due: { type: 'date', required: false },
          userId: { type: 'string', required: false, references: { model: 'user', field: 'id' } },
          giftFor: { type: 'string', required: false, references: { model: 'user', field: 'id', onDelete: 'set null' } },
        },
        indexes: [{ fields: ['shelf', 'place'], unique: true }],
      },
    },
  }],
};

function same(actual, expected) {
  if (JSON.stringify(actual) !== JSON.stringify(expected)) throw new Error(`expected ${JSON.stringify(expected)}, got ${JSON.stringify(actual)}`);
}

const refused = async (promise, text) => same(await promise.then(() => 'no error', (error) => (error.cause ?? error).message.includes(text) || error.message), true);
const where = (field, value, more) => [{ field, value, ...more }];
const order = (db, data) => db.create({ model: 'order', data });
const user = (db, email) => db.create({ model: 'user', data: { name: 'Ada', email } });

const TEXTS = ["O'Brien", '100%', 'a_b', 'axb', '"; DROP TABLE auth_order; --', 'back\\slash', 'ÄRGER', 'ärger', 'nul\0end', '', '007', '7', '😀'];

/** The same operators in JavaScript. */
const OPERATORS = {
  eq: (a, b) => a === b, ne: (a, b) => a !== b, in: (a, b) => a === b, not_in: (a, b) => a !== b,
  lt: (a, b) => a < b, lte: (a, b) => a <= b, gt: (a, b) => a > b, gte: (a, b) => a >= b,
  contains: (a, b) => a.includes(b), starts_with: (a, b) => a.startsWith(b), ends_with: (a, b) => a.endsWith(b),
};

async function compareTexts(db, operators) {
  for (const operator of operators) {
    for (const mode of ['sensitive', 'insensitive']) {
      const fold = (text) => (mode === 'sensitive' ? text : text.toLowerCase());
      for (const value of ["O'BRIEN", '%', 'a_b', '"; DROP', '\\', 'Ärger', 'ärger', 'end', 'nul\0end', '', '7']) {
        const found = await db.findMany({ model: 'order', where: where('shelf', operator.endsWith('in') ? [value] : value, { operator, mode }) });
        same([operator, mode, value, found.map(({ shelf }) => shelf)], [operator, mode, value, TEXTS.filter((text) => OPERATORS[operator](fold(text), fold(value)))]);
      }
    }
  }
}

const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/** Ways for a hook to wait before it goes on. */
const WAITS = {
  promise: async (next) => { await sleep(5); return next(); },
  value: async (next) => { for (const value of [1, 2, 3]) await (void 0, value); return next(); },
  rejection: async (next) => { try { await sleep(5).then(() => Promise.reject(new Error())); } catch { return next(); } },
  chain: (next) => sleep(5).then(next),
  timer: (next) => new Promise((resolve) => setTimeout(() => resolve(next()), 5)),
  loop: async (next) => { for await (const _ of [sleep(5), 1]) continue; return next(); },
};

export const cases = {
  async 'concurrent calls have their own transactions, and a call from a hook joins its caller'() {
    // The hook signs up a guest for each user, and then refuses some of the users.
    async function before({ name }) {
      const [wait, outcome] = name.split('-');
      if (outcome === 'guest') return;
      await WAITS[wait](() => signUp(`${wait}-guest-${outcome}`));
      if (outcome === 'refused') throw new Error('refused');
    }
    const password = { hash: async (text) => text };
    const auth = betterAuth({
      ...options, baseURL: 'http://localhost', logger: { disabled: true },
      emailAndPassword: { enabled: true, password }, databaseHooks: { user: { create: { before } } },
    });
    const signUp = (name) => auth.api.signUpEmail({ body: { name, email: `${name}@example.com`, password: 'correct horse' } });
    const waits = Object.keys(WAITS).sort();
    const results = await Promise.allSettled(waits.flatMap((wait) => [signUp(`${wait}-refused`), signUp(`${wait}-stored`)]));
    same(results.map(({ status }) => status), waits.flatMap(() => ['rejected', 'fulfilled']));
    same(sql('SELECT name FROM auth_user ORDER BY name').map(({ name }) => name), waits.flatMap((wait) => [`${wait}-guest-stored`, `${wait}-stored`]));
  },

  ...Object.fromEntries(Object.keys(OPERATORS).map((operator) => [`${operator} treats text as text, before and after the commit`, async (db) => {
    await db.transaction(async (transaction) => {
      for (const shelf of TEXTS) await order(transaction, { shelf });
      await compareTexts(transaction, [operator]);
    });
    await compareTexts(db, [operator]);
  }])),

  async 'numbers, dates and booleans keep their values, and compare by them'(db) {
    const data = { place: Number.MAX_SAFE_INTEGER, left: -0.1, 'is-paid': false, due: new Date('1960-01-02T03:04:05.678Z') };
    const check = async (reader) => {
      for (const [field, value] of Object.entries(data)) {
        for (const condition of [where(field, value), where(field, [value], { operator: 'in' })]) {
          same((await reader.findOne({ model: 'order', where: condition }))?.[field], value);
        }
      }
      same(await reader.count({ model: 'order', where: where('place', 10, { operator: 'gt' }) }), 1);
    };
    await order(db, { place: 9 });
    await db.transaction(async (transaction) => order(transaction, data).then(() => check(transaction)));
    await check(db);
  },

  async 'a missing value matches no row, and a wrong name or value is refused'(db) {
    await order(db, {});
    same(await db.deleteMany({ model: 'order', where: where('code', undefined) }), 0);
    same(await db.count({ model: 'order', where: where('code', null) }), 1);
    await refused(db.findMany({ model: 'order', sortBy: { field: 'code"; --', direction: 'asc' } }), 'not found');
    await refused(db.findMany({ model: 'order', where: where('code', 'a', { operator: '= 1 OR 1 =' }) }), 'unknown operator');
    await refused(order(db, { due: new Date(NaN) }), 'not a valid date');
    same((await order(db, { shelf: 'half \ud83d' })).shelf, 'half \ufffd');
  },

  async 'a changed or deleted address is free again'(db) {
    const ada = await user(db, 'a@example.com');
    await refused(user(db, 'a@example.com'), 'UNIQUE constraint failed: user.email');
    await db.update({ model: 'user', where: where('id', ada.id), update: { email: 'b@example.com' } });
    const bob = await user(db, 'a@example.com');
    await refused(db.update({ model: 'user', where: where('id', bob.id), update: { email: 'b@example.com' } }), 'UNIQUE');
    await db.delete({ model: 'user', where: where('id', ada.id) });
    same([...map(`auth:user:${ada.id}`)], []);
    await user(db, 'b@example.com');
  },

  async 'the unique fields and indexes of a plugin hold, also within one transaction'(db) {
    const code = 'long'.repeat(1000);
    await order(db, { code, shelf: 'a', place: 1 });
    await order(db, { code: `${code}er`, shelf: 'a', place: 2 });
    await refused(order(db, { code }), 'order.code');
    await refused(db.update({ model: 'order', where: where('place', 2), update: { place: 1 } }), 'order.shelf, order.place');
    await refused(db.updateMany({ model: 'order', where: [], update: { code: 'all' } }), 'order.code');
    await refused(db.transaction(async (transaction) => order(transaction, { code: 'x' }).then(() => order(transaction, { code: 'x' }))), 'order.code');
    same((await db.findMany({ model: 'order' })).map((row) => row.code.length), [4000, 4002]);
  },

  async 'a transaction can wait, and stores nothing before its end'(db) {
    await db.transaction(async (transaction) => {
      const ada = await user(transaction, 'a@example.com');
      await new Promise((resolve) => setTimeout(resolve, 1));
      await transaction.update({ model: 'user', where: where('id', ada.id), update: { name: 'Ada L.' } });
      same(await db.count({ model: 'user' }), 0);
    });
    same(sql('SELECT name FROM auth_user'), [{ name: 'Ada L.' }]);
  },

  async 'a write that fails takes its whole transaction back'(db) {
    await refused(db.transaction(async (transaction) => user(transaction, 'a@example.com').then(() => order(transaction, { shelf: 'x'.repeat(1_100_000) }))), 'invalid');
    same(sql('SELECT id FROM auth_user'), []);
  },

  async 'removing a user reaches the rows of plugins'(db) {
    const [ada, bob] = [await user(db, 'a@example.com'), await user(db, 'b@example.com')];
    await order(db, { userId: ada.id });
    await order(db, { userId: bob.id, giftFor: ada.id });
    await db.delete({ model: 'user', where: where('id', ada.id) });
    same((await db.findMany({ model: 'order' })).map(({ userId, giftFor }) => [userId, giftFor]), [[bob.id, null]]);
  },

  async 'deleteMany removes more rows than it reads at a time'(db) {
    await db.transaction(async (transaction) => {
      for (let left = 0; left < 210; left++) await order(transaction, { left });
    });
    same([await db.deleteMany({ model: 'order', where: where('left', 0, { operator: 'gt' }) }), sql('SELECT id FROM auth_order').length], [209, 1]);
  },
};

/** Runs the case that the path names, or one call of the adapter. Better Auth itself is under /api/auth. */
export default {
  async fetch(request) {
    const { pathname, origin } = new URL(request.url);
    if (pathname.startsWith('/api/auth')) {
      return betterAuth({ ...options, baseURL: origin, emailAndPassword: { enabled: true }, rateLimit: { enabled: false } }).handler(request);
    }
    const db = numaxAdapter()(options);
    const body = await request.json();
    try {
      if (body.call) return Response.json((body.inTransaction ? await db.transaction((each) => each[body.call](body)) : await db[body.call](body)) ?? null);
      for (const model of ['order', 'user']) await db.deleteMany({ model, where: [] });
      await cases[body.name](db);
      return new Response('passed');
    } catch (error) {
      return new Response(error.message, { status: error.statusCode ?? 409 });
    }
  },
};
