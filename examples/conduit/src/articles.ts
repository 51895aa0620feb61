// Articles, their lists, favorites and tags.

import { claims, id, json, map, set, sql, turn } from '@numax/sdk';
import { type Context, Hono } from 'hono';
import { type App, signedIn } from './auth.ts';
import { ApiError, type Input, count, found, readBody, text } from './input.ts';
import { isTaken, lockNames } from './names.ts';
import { PROFILE, type ProfileRow, toProfile } from './profiles.ts';

/** The columns of an article in a list. The viewer is bound as `?1`. */
const SUMMARY = `a.slug, a.title, a.description, a.tags, a.created AS createdAt, a.updated AS updatedAt, ${PROFILE},
  EXISTS (SELECT 1 FROM favorites f WHERE f.id = a.id AND f.element = ?1) AS favorited,
  (SELECT count(*) FROM favorites f WHERE f.id = a.id) AS favoritesCount`;

/** If one node edits an article while another deletes it, the edited fields remain. They have no author, so the join omits them. */
const ARTICLES = 'articles a JOIN users u ON u.id = a.author';

/** The condition for each query parameter of a list. */
const FILTERS = {
  tag: 'a.id IN (SELECT id FROM articles_tags WHERE value = ?)',
  author: 'a.author = (SELECT id FROM users WHERE username = ?)',
  favorited: 'a.id IN (SELECT f.id FROM favorites f JOIN users fan ON fan.id = f.element WHERE fan.username = ?)',
  search: 'a.id IN (SELECT id FROM articles_search WHERE articles_search MATCH ?)',
};

type Filter = [condition: string, parameter: string];
type ArticleRow = ProfileRow & { tags: string; favorited: number };
type Article = { id: string; slug: string; title: string; author: string };

const alphabetical = (tags: string[]): string[] => tags.sort((a, b) => (a.toLowerCase() < b.toLowerCase() ? -1 : 1));

function toArticle({ username, bio, image, following, tags, favorited, ...rest }: ArticleRow): object {
  return { ...rest, tagList: alphabetical(JSON.parse(tags)), favorited: favorited === 1, author: toProfile({ username, bio, image, following }) };
}

function list(c: Context<App>, filters: Filter[]): Response {
  const where = filters.map(([condition]) => condition).join(' AND ') || 'true';
  const parameters = filters.map(([, parameter]) => parameter);
  const page = `SELECT ${SUMMARY} FROM ${ARTICLES} WHERE ${where} ORDER BY a.created DESC LIMIT ? OFFSET ?`;
  const rows = sql<ArticleRow>(page, c.var.viewer, ...parameters, Math.min(count(c, 'limit', 20), 100), count(c, 'offset', 0));
  const [{ articlesCount }] = sql<{ articlesCount: number }>(`SELECT count(a.author) AS articlesCount FROM articles a WHERE ${where}`, ...parameters);
  return c.json({ articles: rows.map(toArticle), articlesCount });
}

/** Commits first, because a query cannot see the open turn. */
function show(c: Context<App>, article: string): object {
  turn.commit();
  const [row] = sql<ArticleRow>(`SELECT ${SUMMARY}, a.body FROM ${ARTICLES} WHERE a.id = ?2`, c.var.viewer, article);
  return { article: toArticle(found(row, 'article')) };
}

/** The article that the path names. */
export function requestedArticle(c: Context<App>): Article {
  const slug = c.req.param('slug') ?? '';
  return found(sql<Article>`SELECT id, slug, title, author FROM articles WHERE slug = ${slug} AND author NOT NULL`[0], 'article');
}

function ownArticle(c: Context<App>): Article {
  const [user, article] = [signedIn(c), requestedArticle(c)];
  if (article.author !== user) throw new ApiError(403, 'article', 'forbidden');
  return article;
}

/** The title's words. If another article or a route has those, the random end of the article's id follows them. */
function slugOf(article: string, title: string): string {
  const words = title.toLowerCase().replace(/[^\w\u00c0-\u1fff\u3040-\ud7ff]+/g, '-').replace(/^-|-$/g, '');
  if (words && words !== 'feed' && !isTaken(article, 'slug', words)) return words;
  return `${words || 'article'}-${article.slice(-10)}`;
}

/** Validates and writes a new article, or the fields that an update has. */
function save(article: string, input: Input, current?: Article): void {
  const fields: Record<string, string> = { updated: new Date().toISOString() };
  for (const [field, maxLength] of Object.entries({ title: 200, description: 1000, body: 200_000 })) {
    if (!current || field in input) fields[field] = text(input[field], field, maxLength);
  }
  const { tagList = current ? undefined : [] } = input;
  if (tagList !== undefined && !Array.isArray(tagList)) throw new ApiError(422, 'tagList', 'must be an array');
  const tags = tagList && json([...new Set(tagList.map((tag) => text(tag, 'tagList', 50)))]);
  if (fields.title === current?.title) delete fields.title;
  if (fields.title) lockNames(article, { slug: (fields.slug = slugOf(article, fields.title)) }, current);
  if (!current) fields.created = fields.updated;
  for (const [field, value] of Object.entries(fields)) map(`article:${article}`).set(field, value);
  if (tags) map(`article:${article}`).set('tags', tags);
}

export const articles = new Hono<App>();

articles.get('/articles', (c) => list(c, Object.entries(FILTERS).flatMap(([name, condition]): Filter[] => {
  const value = c.req.query(name)?.trim();
  return value ? [[condition, name === 'search' ? sql.searchTerms(value) : value]] : [];
})));

articles.get('/articles/feed', (c) => list(c, [['a.author IN (SELECT element FROM follows WHERE id = ?)', signedIn(c)]]));

articles.get('/articles/:slug', (c) => c.json(show(c, requestedArticle(c).id)));

articles.post('/articles', async (c) => {
  const [user, article] = [signedIn(c), id()];
  save(article, await readBody(c, 'article'));
  map(`article:${article}`).set('author', user);
  return c.json(show(c, article), 201);
});

articles.put('/articles/:slug', async (c) => {
  const article = ownArticle(c);
  save(article.id, await readBody(c, 'article'), article);
  return c.json(show(c, article.id));
});

articles.delete('/articles/:slug', (c) => {
  const article = ownArticle(c);
  // Earlier versions of this app claimed their slugs.
  claims.release(`slug:${article.slug}`, article.id);
  for (const value of [map(`article:${article.id}`), map(`comments:${article.id}`), set(`favorites:${article.id}`)]) value.sweep();
  return c.body(null, 204);
});

articles.on(['POST', 'DELETE'], '/articles/:slug/favorite', (c) => {
  const [user, article] = [signedIn(c), requestedArticle(c).id];
  if (c.req.method === 'POST') set(`favorites:${article}`).add(user);
  else set(`favorites:${article}`).remove(user);
  return c.json(show(c, article));
});

articles.get('/tags', (c) => {
  const rows = sql<{ value: string }>`SELECT value FROM articles_tags GROUP BY value ORDER BY count(*) DESC, value LIMIT 100`;
  return c.json({ tags: alphabetical(rows.map(({ value }) => value)) });
});
