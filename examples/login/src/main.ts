// Better Auth under /api/auth, and a list of notes that only its owner can see.

import { HttpError, database, env, follow, sql } from '@numax/sdk';
import { type Context, Hono } from 'hono';
import { authFor, authWithProviderFor } from './auth.ts';

const MAX_NOTE_LENGTH = 500;

/**
 * All tabs share one cookie, so the client names the user whom its page shows. After a 401, it keeps that user's
 * requests until the user signs in again.
 */
function ownerOf(c: Context, session: { user: { id: string } } | null): string {
  if (!session) throw new HttpError(401, 'sign in first');
  const shownUser = c.req.query('numax-user');
  if (shownUser && shownUser !== session.user.id) throw new HttpError(401, 'another account is signed in');
  return session.user.id;
}

const sessionOf = (request: Request) => authFor(request).api.getSession({ headers: request.headers, query: { disableRefresh: true } });

const app = new Hono();

const PROVIDER_PATHS = ['/api/auth/sign-in/social', '/api/auth/link-social', '/api/auth/callback/*'];
app.on(['GET', 'POST'], PROVIDER_PATHS, (c) => authWithProviderFor(c.req.raw).handler(c.req.raw));
app.on(['GET', 'POST'], '/api/auth/*', (c) => authFor(c.req.raw).handler(c.req.raw));

app.get('/api/settings', (c) => c.json({ hasProvider: Boolean(env.OIDC_ISSUER) }));

// A live connection. When the session is removed on any node, the node repeats this request, and the 401 closes the connection.
app.get('/api/notes', async (c) => {
  const owner = ownerOf(c, await authFor(c.req.raw).liveSession(c.req.raw));
  // The page's ids grow with time, so these are the newest notes.
  follow(sql.live`SELECT id, text FROM notes WHERE userId = ${owner} ORDER BY id DESC LIMIT 1000`, { key: 'id' });
  return c.body(null);
});

// The page chooses the id, so a retry adds no second note.
app.put('/api/notes/:id{[\\w-]{1,64}}', async (c) => {
  const owner = ownerOf(c, await sessionOf(c.req.raw));
  const text = (await c.req.text()).trim();
  if (!text || text.length > MAX_NOTE_LENGTH) throw new HttpError(400, `A note has 1 to ${MAX_NOTE_LENGTH} characters.`);
  database.execute(
    'INSERT INTO notes (userId, id, text) VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET text = excluded.text',
    owner, c.req.param('id'), text,
  );
  return c.body(null, 204);
});

app.delete('/api/notes/:id', async (c) => {
  const owner = ownerOf(c, await sessionOf(c.req.raw));
  database.execute('DELETE FROM notes WHERE userId = ? AND id = ?', owner, c.req.param('id'));
  return c.body(null, 204);
});

export default app;
