// GET /LIBRARY/STEP runs one step of orms.test.js with that library. Each step is a request, so it sees only what was committed.

import { database } from '@numax/sdk';
import { eq, relations, sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/d1';
import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core';
import { Kysely, SqliteDialect } from 'kysely';

const users = sqliteTable('users', { id: integer().primaryKey(), name: text().notNull(), visits: integer().notNull().default(0) });
const posts = sqliteTable('posts', { id: integer().primaryKey(), author: integer().notNull() });
const ofUsers = relations(users, ({ many }) => ({ posts: many(posts) }));
const ofPosts = relations(posts, ({ one }) => ({ user: one(users, { fields: [posts.author], references: [users.id] }) }));

const d = drizzle(database.d1(), { schema: { users, posts, ofUsers, ofPosts } });
const k = new Kysely({ dialect: new SqliteDialect({ database: database.sqlite() }) });

const withDrizzle = {
  clear: async () => (await d.delete(users)).meta.changes,
  returning: () => d.insert(users).values({ id: 1, name: 'ada' }).returning(),
  insertId: async () => (await d.insert(posts).values({ id: 7, author: 1 })).meta.last_row_id,
  join: () => d.select().from(users).innerJoin(posts, eq(posts.author, users.id)),
  unique: () => d.insert(users).values({ name: 'ada' }).catch(({ cause }) => [cause.code, cause.message]),
  upsert: () => d.insert(users).values({ name: 'ada' }).onConflictDoUpdate({ target: users.name, set: { visits: sql`${users.visits} + 1` } }).returning(),
  rollback: () => d.transaction(async (tx) => {
    await tx.insert(users).values({ name: 'bob' });
    throw new Error('changed my mind');
  }).catch(({ message }) => message),
  savepoint: () => d.transaction(async (tx) => {
    await tx.insert(users).values({ name: 'eve' });
    await tx.transaction(async (inner) => {
      await inner.insert(users).values({ name: 'kim' });
      inner.rollback();
    }).catch(() => {});
  }),
  names: () => d.select({ name: users.name }).from(users).orderBy(users.name),
  related: () => d.query.users.findFirst({ columns: { name: true }, with: { posts: true }, where: eq(users.id, 1) }),
  batch: () => d.batch([d.select({ user: users.id, post: posts.id, constant: sql`3` }).from(users).innerJoin(posts, eq(posts.author, users.id))]),
};

const withKysely = {
  clear: async () => Number((await k.deleteFrom('users').executeTakeFirst()).numDeletedRows),
  returning: () => k.insertInto('users').values({ id: 1, name: 'ada' }).returningAll().execute(),
  insertId: async () => Number((await k.insertInto('posts').values({ id: 7, author: 1 }).executeTakeFirst()).insertId),
  join: () => k.selectFrom('users').innerJoin('posts', 'posts.author', 'users.id').selectAll().select('users.id as user').execute(),
  unique: () => k.insertInto('users').values({ name: 'ada' }).execute().catch(({ code, message }) => [code, message]),
  upsert: () => k.insertInto('users').values({ name: 'ada' })
    .onConflict((conflict) => conflict.column('name').doUpdateSet((eb) => ({ visits: eb('visits', '+', 1) }))).returningAll().execute(),
  rollback: () => k.transaction().execute(async (tx) => {
    await tx.insertInto('users').values({ name: 'bob' }).execute();
    throw new Error('changed my mind');
  }).catch(({ message }) => message),
  async savepoint() {
    const tx = await k.startTransaction().execute();
    await tx.insertInto('users').values({ name: 'eve' }).execute();
    const inner = await tx.savepoint('inner').execute();
    await inner.insertInto('users').values({ name: 'kim' }).execute();
    await inner.rollbackToSavepoint('inner').execute();
    await tx.commit().execute();
  },
  names: () => k.selectFrom('users').select('name').orderBy('name').execute(),
  tables: async () => (await k.introspection.getTables()).map(({ name, columns }) => `${name}(${columns.map((column) => column.name)})`),
};

export default {
  async fetch(request) {
    const [, library, step] = new URL(request.url).pathname.split('/');
    return Response.json((await { drizzle: withDrizzle, kysely: withKysely }[library][step]()) ?? null);
  },
};
