// Public profiles, and who follows whom.

import { database, sql } from '@numax/sdk';
import { type Context, Hono } from 'hono';
import { type App, signedIn } from './auth.ts';
import { found } from './input.ts';

/** The columns of a profile, for a query that joins `users u` and binds the viewer as `?1`. */
export const PROFILE = `u.username, u.bio, u.image,
  EXISTS (SELECT 1 FROM follows f WHERE f.follower = ?1 AND f.followed = u.id) AS following`;

export type ProfileRow = { username: string; bio: string | null; image: string | null; following: number };

export const toProfile = ({ username, bio, image, following }: ProfileRow): object => ({ username, bio, image, following: following === 1 });

function requested(c: Context<App, '/profiles/:username'>): ProfileRow & { id: string } {
  const query = `SELECT u.id, ${PROFILE} FROM users u WHERE u.username = ?2`;
  return found(sql<ProfileRow & { id: string }>(query, c.var.viewer, c.req.param('username'))[0], 'profile');
}

export const profiles = new Hono<App>();

profiles.get('/profiles/:username', (c) => c.json({ profile: toProfile(requested(c)) }));

profiles.on(['POST', 'DELETE'], '/profiles/:username/follow', (c) => {
  const [viewer, user, following] = [signedIn(c), requested(c), c.req.method === 'POST'];
  if (following) database.execute('INSERT INTO follows (follower, followed) VALUES (?, ?) ON CONFLICT DO NOTHING', viewer, user.id);
  else database.execute('DELETE FROM follows WHERE follower = ? AND followed = ?', viewer, user.id);
  return c.json({ profile: toProfile({ ...user, following: Number(following) }) });
});
