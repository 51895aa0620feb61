// Two routes of examples/conduit on Node.js: the same Hono middleware, schema, queries and JSON, with better-sqlite3.
//
// `node conduit.js PORT SCHEMA ROWS` serves the article list, and takes comments. ROWS is a JSON file with the rows of each table.

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { Hono } from 'hono';
import { cors } from 'hono/cors';
import { verify } from 'hono/jwt';

/** @typedef {{ run(...values: unknown[]): { lastInsertRowid: number }, all(...values: unknown[]): unknown[], get(...values: unknown[]): unknown }} Statement */
/** @typedef {{ exec(sql: string): void, prepare(sql: string): Statement }} Connection */
/** @typedef {{ username: string, bio: string | null, image: string | null, following: number, tags: string, favorited: number }} Row */

const require = createRequire(import.meta.url);
/** @type {new (file: string) => Connection} */
const Database = require('better-sqlite3');
/** @type {{ serve(options: { fetch: unknown, hostname: string, port: number }): void }} */
const adapter = require('@hono/node-server');

const [port, schemaFile, rowsFile] = process.argv.slice(2);
const database = new Database('conduit.db');

database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA foreign_keys = ON');
database.exec(readFileSync(schemaFile, 'utf8'));
database.exec('BEGIN; PRAGMA defer_foreign_keys = ON');
/** @type {Record<string, Record<string, string>[]>} */
const tables = JSON.parse(readFileSync(rowsFile, 'utf8'));
for (const [table, rows] of Object.entries(tables)) {
  const columns = Object.keys(rows[0]);
  const insert = database.prepare(`INSERT INTO ${table} (${columns}) VALUES (${columns.map((column) => `@${column}`)})`);
  for (const row of rows) insert.run(row);
}
database.exec('COMMIT; ANALYZE');

const PROFILE = `u.username, u.bio, u.image,
  EXISTS (SELECT 1 FROM follows f WHERE f.follower = @viewer AND f.followed = u.id) AS following`;
const page = database.prepare(`
  SELECT a.slug, a.title, a.description, a.created AS createdAt, a.updated AS updatedAt, ${PROFILE},
    (SELECT json_group_array(t.tag) FROM tags t WHERE t.article = a.id) AS tags,
    EXISTS (SELECT 1 FROM favorites f WHERE f.article = a.id AND f.fan = @viewer) AS favorited,
    (SELECT count(*) FROM favorites f WHERE f.article = a.id) AS favoritesCount
  FROM articles a JOIN users u ON u.id = a.author WHERE true ORDER BY a.created DESC, a.slug DESC LIMIT @limit OFFSET @offset`);
const total = database.prepare('SELECT count(*) AS articlesCount FROM articles a WHERE true');
const passwordVersionOf = database.prepare('SELECT password_version AS version FROM users WHERE id = ?');
const bySlug = database.prepare('SELECT id, title, author FROM articles WHERE slug = ?');
const addComment = database.prepare('INSERT INTO comments (article, author, created, body) VALUES (@article, @viewer, @created, @body)');
const oneComment = database.prepare(`
  SELECT c.id, c.body, c.created, ${PROFILE} FROM comments c JOIN users u ON u.id = c.author WHERE c.article = @article AND c.id = @comment`);

/** @param {string[]} tags */
const alphabetical = (tags) => tags.sort((a, b) => (a.toLowerCase() < b.toLowerCase() ? -1 : 1));

/**
 * @param {Row} row
 * @returns {object}
 */
function toArticle({ username, bio, image, following, tags, favorited, ...rest }) {
  return { ...rest, tagList: alphabetical(JSON.parse(tags)), favorited: favorited === 1, author: { username, bio, image, following: following === 1 } };
}

/** @type {Hono<{ Variables: { viewer: string } }>} */
const root = new Hono();
const app = root.basePath('/api').use(cors(), async (c, next) => {
  const token = c.req.header('authorization')?.replace(/^(Token|Bearer) /i, '');
  const payload = token ? await verify(token, process.env.JWT_SECRET ?? '', 'HS256').catch(() => undefined) : { sub: '' };
  if (typeof payload?.sub !== 'string') return c.json({ errors: { token: ['is invalid'] } }, 401);
  if (payload.sub) {
    const stored = /** @type {{ version: string } | undefined} */ (passwordVersionOf.get(payload.sub));
    if (String(payload.passwordVersion ?? '') !== (stored?.version ?? '')) return c.json({ errors: { token: ['is for another password'] } }, 401);
  }
  c.set('viewer', payload.sub);
  return next();
});

app.get('/articles', (c) => {
  const [limit, offset] = [Math.min(Number(c.req.query('limit') ?? 20), 100), Number(c.req.query('offset') ?? 0)];
  const rows = /** @type {Row[]} */ (page.all({ viewer: c.var.viewer, limit, offset }));
  const { articlesCount } = /** @type {{ articlesCount: number }} */ (total.get());
  return c.json({ articles: rows.map(toArticle), articlesCount });
});

app.post('/articles/:slug/comments', async (c) => {
  const found = /** @type {{ id: string } | undefined} */ (bySlug.get(c.req.param('slug')));
  const { body } = (await c.req.json()).comment;
  if (!c.var.viewer || !found || typeof body !== 'string' || !body.trim() || body.length > 2000) return c.body(null, 422);
  const names = { viewer: c.var.viewer, article: found.id };
  const comment = addComment.run({ ...names, body, created: new Date().toISOString() }).lastInsertRowid;
  const row = oneComment.get({ ...names, comment });
  const { id, created, username, bio, image, following } = /** @type {Row & { id: number, created: string }} */ (row);
  return c.json({ comment: { id, body, createdAt: created, updatedAt: created, author: { username, bio, image, following: following === 1 } } }, 201);
});

adapter.serve({ fetch: app.fetch, hostname: '127.0.0.1', port: Number(port) });
