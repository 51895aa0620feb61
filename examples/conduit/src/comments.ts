// Comments, also as a live query.

import { database, follow, sql, turn } from '@numax/sdk';
import { Hono } from 'hono';
import { requestedArticle } from './articles.ts';
import { type App, signedIn } from './auth.ts';
import { ApiError, found, readBody, text } from './input.ts';
import { PROFILE, type ProfileRow, toProfile } from './profiles.ts';

/** Binds the viewer as `?1` and the article as `?2`. */
const COMMENTS = `SELECT c.id, c.body, c.created, ${PROFILE} FROM comments c JOIN users u ON u.id = c.author WHERE c.article = ?2`;
const LATEST = `${COMMENTS} ORDER BY c.created DESC, c.id DESC LIMIT 200`;

type CommentRow = ProfileRow & { id: number; body: string; created: string };

const toComment = (row: CommentRow): object =>
  ({ id: row.id, body: row.body, createdAt: row.created, updatedAt: row.created, author: toProfile(row) });

export const comments = new Hono<App>().basePath('/articles/:slug/comments');

comments.get('/', (c) => c.json({ comments: sql<CommentRow>(LATEST, c.var.viewer, requestedArticle(c).id).map(toComment) }));

comments.get('/live', (c) => {
  follow(sql.live(LATEST, c.var.viewer, requestedArticle(c).id));
  return c.body(null);
});

comments.post('/', async (c) => {
  const [author, article] = [signedIn(c), requestedArticle(c).id];
  const body = text((await readBody(c, 'comment')).body, 'body', 2000);
  const header = c.req.header('idempotency-key')?.replace(/^"(.+)"$/, '$1');
  const request = header && text(header, 'Idempotency-Key');
  if (request && !turn.once(`${author}:${article}:${request}`)) {
    // A repeat gets the comment that the first request wrote.
    const [first] = sql<CommentRow>(`${COMMENTS} AND c.author = ?1 AND c.request = ?3 ORDER BY c.created DESC`, author, article, request);
    if (found(first, 'comment').body !== body) throw new ApiError(422, 'Idempotency-Key', 'belongs to another comment');
    return c.json({ comment: toComment(first) }, 201);
  }
  const { lastId } = database.execute(
    'INSERT INTO comments (article, author, created, request, body) VALUES (?, ?, ?, ?, ?)',
    article, author, new Date().toISOString(), request || null, body,
  );
  const [row] = sql<CommentRow>(`${COMMENTS} AND c.id = ?3`, author, article, lastId ?? null);
  return c.json({ comment: toComment(found(row, 'comment')) }, 201);
});

comments.delete('/:comment', (c) => {
  const [user, article, comment] = [signedIn(c), requestedArticle(c).id, c.req.param('comment')];
  const [row] = sql<{ author: string }>`SELECT author FROM comments WHERE id = ${comment} AND article = ${article}`;
  if (found(row, 'comment').author !== user) throw new ApiError(403, 'comment', 'forbidden');
  database.execute('DELETE FROM comments WHERE id = ?', comment);
  return c.body(null, 204);
});
