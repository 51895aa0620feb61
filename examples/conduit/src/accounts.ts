// Registration, login, settings, password resets and avatars.

import { blob, database, expiring, id, info, passwords, sql, turn } from '@numax/sdk';
import { Hono } from 'hono';
import { type App, issueToken, passwordVersionOf, signedIn } from './auth.ts';
import { ApiError, readBody, text } from './input.ts';
import { resetKey, resetMail } from './resets.ts';
import { type Columns, update } from './rows.ts';

const LOGIN_WINDOW = { window: 15 * 60_000 };
const MAX_FAILED_LOGINS = 5;
const IMAGE_TYPES = ['image/png', 'image/jpeg', 'image/gif', 'image/webp'];

type User = { email: string; username: string; bio: string | null; image: string | null };
type Credentials = { id: string; password: string; version: string };

const readUser = (user: string): User => sql<User>`SELECT email, username, bio, image FROM users WHERE id = ${user}`[0];

async function session(user: string, passwordVersion: string): Promise<object> {
  return { user: { ...readUser(user), token: await issueToken(user, passwordVersion) } };
}

function userByEmail(email: string): Credentials | undefined {
  return sql<Credentials>`SELECT id, password, password_version AS version FROM users WHERE email = ${email}`[0];
}

function emailAddress(value: unknown): string {
  const email = text(value, 'email').toLowerCase();
  if (!/^[^\s@]+@[^\s@]+$/.test(email)) throw new ApiError(422, 'email', 'is invalid');
  return email;
}

function hashPassword(value: unknown): string {
  const password = text(value, 'password');
  if (password.length < 8) throw new ApiError(422, 'password', 'must have at least 8 characters');
  return passwords.hash(password);
}

/** The columns that replace a password, and so end the user's older tokens. */
const newPassword = (value: unknown) => ({ password: hashPassword(value), password_version: id() });

export const accounts = new Hono<App>();

accounts.post('/users', async (c) => {
  const input = await readBody(c, 'user');
  const [username, email] = [text(input.username, 'username'), emailAddress(input.email)];
  const [user, password] = [id(), hashPassword(input.password)];
  database.execute('INSERT INTO users (id, username, email, password) VALUES (?, ?, ?, ?)', user, username, email, password);
  return c.json(await session(user, ''), 201);
});

accounts.post('/users/login', async (c) => {
  const input = await readBody(c, 'user');
  const [email, password] = [emailAddress(input.email), text(input.password, 'password')];
  // The attempt counts before the password is checked, so the limit also holds for requests that arrive at once.
  const attempts = expiring(`failed-logins:${info.clientAddress()}:${email}`);
  if (attempts.increment(1, LOGIN_WINDOW) > MAX_FAILED_LOGINS) throw new ApiError(429, 'credentials', 'were wrong too often; try again later');
  // Without the commit, an exception would roll the count back.
  turn.commit();
  const user = userByEmail(email);
  if (!(user && passwords.verify(password, user.password))) throw new ApiError(401, 'credentials', 'invalid');
  attempts.remove();
  return c.json(await session(user.id, user.version));
});

accounts.get('/user', async (c) => c.json(await session(signedIn(c), c.var.passwordVersion)));

accounts.put('/user', async (c) => {
  const user = signedIn(c);
  const [input, current] = [await readBody(c, 'user'), readUser(user)];
  const columns: Columns = {};
  if ('username' in input && input.username !== current.username) columns.username = text(input.username, 'username');
  if ('email' in input && input.email !== current.email) columns.email = emailAddress(input.email);
  if ('password' in input) Object.assign(columns, newPassword(input.password));
  for (const field of ['bio', 'image']) if (field in input) columns[field] = input[field] ? text(input[field], field, 2000) : null;
  update('users', user, columns);
  return c.json(await session(user, columns.password_version ?? c.var.passwordVersion));
});

accounts.post('/users/forgot-password', async (c) => {
  const email = emailAddress((await readBody(c, 'user')).email);
  const user = userByEmail(email);
  if (user) resetMail.enqueue({ user: user.id, email, passwordVersion: user.version });
  return c.body(null, 202);
});

accounts.post('/users/reset-password', async (c) => {
  const input = await readBody(c, 'user');
  const key = await resetKey(text(input.token, 'token'));
  const [user, version = ''] = expiring(key).get()?.text().split(' ') ?? [];
  if (!user) throw new ApiError(422, 'token', 'is invalid or has expired');
  const columns = newPassword(input.password);
  // A password merges, so its update takes no lock. Only a read after this one sees every earlier reset, by this token or another.
  // Hashing is slow, so it comes first.
  turn.lock(`password:${user}`);
  if (version !== passwordVersionOf(user)) throw new ApiError(422, 'token', 'is older than the password');
  expiring(key).remove();
  update('users', user, columns);
  return c.json(await session(user, columns.password_version));
});

accounts.put('/user/avatar', async (c) => {
  const [user, type] = [signedIn(c), c.req.header('content-type') ?? ''];
  if (!IMAGE_TYPES.includes(type) || !c.req.raw.body) throw new ApiError(422, 'avatar', `must be one of ${IMAGE_TYPES.join(', ')}`);
  await blob(`avatar:${user}`).put(c.req.raw.body, { type });
  update('users', user, { image: `/api/avatars/${user}` });
  return c.json(await session(user, c.var.passwordVersion));
});

accounts.get('/avatars/:user', (c) => blob(`avatar:${c.req.param('user')}`).response(c.req.raw, { inline: true }));
