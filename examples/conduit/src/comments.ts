// Comments, also as a live query.

import { follow, json, map, sql, turn } from '@numax/sdk';
import { Hono } from 'hono';
import { requestedArticle } from './articles.ts';
import { type App, signedIn } from './auth.ts';
import { ApiError, found, readBody, text } from './input.ts';
import { PROFILE, type ProfileRow, toProfile } from './profiles.ts';

/** Binds the viewer as `?1` and the article as `?2`. */
const COMMENTS = `SELECT CAST(c.field AS INTEGER) AS id, c.body, c.created, ${PROFILE}
  FROM comments c JOIN users u ON u.id = c.author WHERE c.id = ?2`;
const LATEST = `${COMMENTS} ORDER BY c.created DESC LIMIT 200`;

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
  // The API wants a number as the id. This one has 52 random bits.
  const comment = String(crypto.getRandomValues(new BigUint64Array(1))[0] >> 12n);
  map(`comments:${article}`).set(comment, json({ author, body, created: new Date().toISOString(), request: request || undefined }));
  turn.commit();
  const [row] = sql<CommentRow>(`${COMMENTS} AND c.field = ?3`, author, article, comment);
  return c.json({ comment: toComment(found(row, 'comment')) }, 201);
});

comments.delete('/:comment', (c) => {
  const [user, all] = [signedIn(c), map(`comments:${requestedArticle(c).id}`)];
  const { author } = found(all.get(c.req.param('comment')), 'comment').json<{ author: string }>();
  if (author !== user) throw new ApiError(403, 'comment', 'forbidden');
  all.remove(c.req.param('comment'));
  return c.body(null, 204);
});
