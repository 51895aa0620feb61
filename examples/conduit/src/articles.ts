// Articles, their lists, favorites and tags.

import { database, id, sql, turn } from '@numax/sdk';
import { type Context, Hono } from 'hono';
import { type App, signedIn } from './auth.ts';
import { ApiError, type Input, count, found, readBody, text } from './input.ts';
import { PROFILE, type ProfileRow, toProfile } from './profiles.ts';
import { type Columns, update } from './rows.ts';

/** A turn writes at most 10,000 values, and a row counts once for each column. These two keep a request below that. */
const MAX_TAGS = 100;
const ROWS_PER_TURN = 1000;

/** The columns of an article in a list. The viewer is bound as `?1`. */
const SUMMARY = `a.slug, a.title, a.description, a.created AS createdAt, a.updated AS updatedAt, ${PROFILE},
  (SELECT json_group_array(t.tag) FROM tags t WHERE t.article = a.id) AS tags,
  EXISTS (SELECT 1 FROM favorites f WHERE f.article = a.id AND f.fan = ?1) AS favorited,
  (SELECT count(*) FROM favorites f WHERE f.article = a.id) AS favoritesCount`;
const ARTICLES = 'articles a JOIN users u ON u.id = a.author';

/** The condition for each query parameter of a list. */
const FILTERS = {
  tag: 'a.id IN (SELECT article FROM tags WHERE tag = ?)',
  author: 'a.author = (SELECT id FROM users WHERE username = ?)',
  favorited: 'a.id IN (SELECT f.article FROM favorites f JOIN users fan ON fan.id = f.fan WHERE fan.username = ?)',
  search: 'a.id IN (SELECT id FROM articles_search WHERE articles_search MATCH ?)',
};

type Filter = [condition: string, parameter: string];
type ArticleRow = ProfileRow & { tags: string; favorited: number };
type Article = { id: string; title: string; author: string };

const alphabetical = (tags: string[]): string[] => tags.sort((a, b) => (a.toLowerCase() < b.toLowerCase() ? -1 : 1));

function toArticle({ username, bio, image, following, tags, favorited, ...rest }: ArticleRow): object {
  return { ...rest, tagList: alphabetical(JSON.parse(tags)), favorited: favorited === 1, author: toProfile({ username, bio, image, following }) };
}

function list(c: Context<App>, filters: Filter[]): Response {
  const where = filters.map(([condition]) => condition).join(' AND ') || 'true';
  const parameters = filters.map(([, parameter]) => parameter);
  const page = `SELECT ${SUMMARY} FROM ${ARTICLES} WHERE ${where} ORDER BY a.created DESC, a.slug DESC LIMIT ? OFFSET ?`;
  const rows = sql<ArticleRow>(page, c.var.viewer, ...parameters, Math.min(count(c, 'limit', 20), 100), count(c, 'offset', 0));
  const [{ articlesCount }] = sql<{ articlesCount: number }>(`SELECT count(*) AS articlesCount FROM articles a WHERE ${where}`, ...parameters);
  return c.json({ articles: rows.map(toArticle), articlesCount });
}

function show(c: Context<App>, article: string): object {
  const [row] = sql<ArticleRow>(`SELECT ${SUMMARY}, a.body FROM ${ARTICLES} WHERE a.id = ?2`, c.var.viewer, article);
  return { article: toArticle(found(row, 'article')) };
}

/** The article that the path names. */
export function requestedArticle(c: Context<App>): Article {
  const slug = c.req.param('slug') ?? '';
  return found(sql<Article>`SELECT id, title, author FROM articles WHERE slug = ${slug}`[0], 'article');
}

function ownArticle(c: Context<App>): Article {
  const [user, article] = [signedIn(c), requestedArticle(c)];
  if (article.author !== user) throw new ApiError(403, 'article', 'forbidden');
  return article;
}

/** The title's words. If another article or a route has those, the random end of the article's id follows them. */
function slugOf(article: string, title: string): string {
  const words = title.toLowerCase().replace(/[^\w\u00c0-\u1fff\u3040-\ud7ff]+/g, '-').replace(/^-|-$/g, '');
  // If another request takes the slug before this one writes, the node starts this one again.
  const [other] = sql`SELECT 1 FROM articles WHERE slug = ${words} AND id <> ${article}`;
  if (words && words !== 'feed' && !other) return words;
  return `${words || 'article'}-${article.slice(-10)}`;
}

/** Validates a new article, or the fields that an update has. */
function readArticle(input: Input, isNew: boolean): { columns: Columns; tags?: string[] } {
  const columns: Columns = { updated: new Date().toISOString() };
  for (const [field, maxLength] of Object.entries({ title: 200, description: 1000, body: 200_000 })) {
    if (isNew || field in input) columns[field] = text(input[field], field, maxLength);
  }
  const { tagList } = input;
  if (tagList === undefined) return { columns };
  if (!Array.isArray(tagList)) throw new ApiError(422, 'tagList', 'must be an array');
  if (tagList.length > MAX_TAGS) throw new ApiError(422, 'tagList', `must have at most ${MAX_TAGS} tags`);
  return { columns, tags: tagList.map((tag) => text(tag, 'tagList', 50)) };
}

function addTags(article: string, tags: string[]): void {
  for (const tag of tags) database.execute('INSERT INTO tags (article, tag) VALUES (?, ?) ON CONFLICT DO NOTHING', article, tag);
}

/** Deletes some of an article's rows, and returns whether there may be more. */
function deletePart(table: string, key: string, article: string): boolean {
  const part = `SELECT ${key} FROM ${table} WHERE article = ?1 LIMIT ${ROWS_PER_TURN}`;
  // These tables merge. Without the lock, a node that is cut off would delete their rows, and then fail to delete the article.
  database.execute('BEGIN IMMEDIATE');
  const { changes } = database.execute(`DELETE FROM ${table} WHERE article = ?1 AND ${key} IN (${part})`, article);
  database.execute('COMMIT');
  return changes === ROWS_PER_TURN;
}

export const articles = new Hono<App>();

articles.get('/articles', (c) => list(c, Object.entries(FILTERS).flatMap(([name, condition]): Filter[] => {
  const value = c.req.query(name)?.trim();
  return value ? [[condition, name === 'search' ? sql.searchTerms(value) : value]] : [];
})));

articles.get('/articles/feed', (c) => list(c, [['a.author IN (SELECT followed FROM follows WHERE follower = ?)', signedIn(c)]]));

articles.get('/articles/:slug', (c) => c.json(show(c, requestedArticle(c).id)));

articles.post('/articles', async (c) => {
  const [user, article] = [signedIn(c), id()];
  const { columns, tags } = readArticle(await readBody(c, 'article'), true);
  const { updated, title, description, body } = columns;
  database.execute(
    'INSERT INTO articles (id, author, slug, created, updated, title, description, body) VALUES (?, ?, ?, ?, ?, ?, ?, ?)',
    article, user, slugOf(article, title ?? ''), updated, updated, title, description, body,
  );
  if (tags) addTags(article, tags);
  return c.json(show(c, article), 201);
});

articles.put('/articles/:slug', async (c) => {
  const article = ownArticle(c);
  const { columns, tags } = readArticle(await readBody(c, 'article'), false);
  if (columns.title === article.title) delete columns.title;
  if (columns.title) columns.slug = slugOf(article.id, columns.title);
  update('articles', article.id, columns);
  if (tags) {
    database.execute('DELETE FROM tags WHERE article = ? AND tag NOT IN (SELECT value FROM json_each(?))', article.id, JSON.stringify(tags));
    addTags(article.id, tags);
  }
  return c.json(show(c, article.id));
});

articles.delete('/articles/:slug', (c) => {
  const article = ownArticle(c).id;
  // The cascade must fit into one turn, so many comments and favorites go first, in parts.
  for (const [table, key] of [['comments', 'id'], ['favorites', 'fan']] as const) {
    while (deletePart(table, key, article)) turn.commit();
  }
  database.execute('DELETE FROM articles WHERE id = ?', article);
  return c.body(null, 204);
});

articles.on(['POST', 'DELETE'], '/articles/:slug/favorite', (c) => {
  const [user, article] = [signedIn(c), requestedArticle(c).id];
  if (c.req.method === 'POST') database.execute('INSERT INTO favorites (article, fan) VALUES (?, ?) ON CONFLICT DO NOTHING', article, user);
  else database.execute('DELETE FROM favorites WHERE article = ? AND fan = ?', article, user);
  return c.json(show(c, article));
});

articles.get('/tags', (c) => {
  const rows = sql<{ tag: string }>`SELECT tag FROM tags GROUP BY tag ORDER BY count(*) DESC, tag LIMIT 100`;
  return c.json({ tags: alphabetical(rows.map(({ tag }) => tag)) });
});
