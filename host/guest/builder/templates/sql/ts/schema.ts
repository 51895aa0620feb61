// The tables. After a change, `npm run schema` writes them to schema.sql, which numax reads.

import { sql } from 'drizzle-orm';
import { check, index, integer, sqliteTable, text, unique } from 'drizzle-orm/sqlite-core';

export const events = sqliteTable('events', {
  id: integer().primaryKey({ autoIncrement: true }),
  name: text().notNull().unique(),
  seats: integer().notNull(),
}, (table) => [check('has_seats', sql`${table.seats} > 0`)]);

export const bookings = sqliteTable('bookings', {
  id: integer().primaryKey({ autoIncrement: true }),
  event: integer().notNull().references(() => events.id, { onDelete: 'cascade' }),
  guest: text().notNull(),
}, (table) => [unique().on(table.event, table.guest)]);

export const comments = sqliteTable('comments', {
  id: integer().primaryKey({ autoIncrement: true }),
  event: integer().notNull().references(() => events.id, { onDelete: 'cascade' }),
  body: text().notNull(),
}, (table) => [index('comments_event').on(table.event)]);
