// Registration, login, settings, password resets and avatars.

import { blob, expiring, id, info, map, passwords, sql, turn } from '@numax/sdk';
import { Hono } from 'hono';
import { type App, issueToken, passwordVersionOf, signedIn } from './auth.ts';
import { ApiError, readBody, text } from './input.ts';
import { lockNames } from './names.ts';
import { resetKey, resetMail } from './resets.ts';

const LOGIN_WINDOW = { window: 15 * 60_000 };
const MAX_FAILED_LOGINS = 5;
const IMAGE_TYPES = ['image/png', 'image/jpeg', 'image/gif', 'image/webp'];

function readUser(user: string): { email: string; username: string; bio: string | null; image: string | null } {
  const fields = map(`user:${user}`).getMany(['email', 'username', 'bio', 'image']);
  const [email, username, bio, image] = fields.map((value) => value?.text());
  if (!email || !username) throw new ApiError(401, 'token', 'names no user');
  return { email, username, bio: bio || null, image: image || null };
}

/** `handle` is the user name in lower case, so that an index finds it in any spelling. */
function writeUser(user: string, fields: Record<string, string>): void {
  for (const [field, value] of Object.entries(fields)) map(`user:${user}`).set(field, value);
  if (fields.username) map(`user:${user}`).set('handle', fields.username.toLowerCase());
}

async function session(user: string, passwordVersion: string): Promise<object> {
  return { user: { ...readUser(user), token: await issueToken(user, passwordVersion) } };
}

const userByEmail = (email: string): string | undefined => sql<{ id: string }>`SELECT id FROM users WHERE email = ${email}`[0]?.id;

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

/** The fields that replace a password, and so end the user's older tokens. */
const newPassword = (value: unknown) => ({ password: hashPassword(value), passwordVersion: id() });

export const accounts = new Hono<App>();

accounts.post('/users', async (c) => {
  const input = await readBody(c, 'user');
  const names = { username: text(input.username, 'username'), email: emailAddress(input.email) };
  const [user, password] = [id(), hashPassword(input.password)];
  lockNames(user, names);
  writeUser(user, { ...names, password });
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
  const [hash, version] = user ? map(`user:${user}`).getMany(['password', 'passwordVersion']) : [];
  if (!(user && hash && passwords.verify(password, hash.text()))) throw new ApiError(401, 'credentials', 'invalid');
  attempts.remove();
  return c.json(await session(user, version?.text() ?? ''));
});

accounts.get('/user', async (c) => c.json(await session(signedIn(c), c.var.passwordVersion)));

accounts.put('/user', async (c) => {
  const user = signedIn(c);
  const [input, current] = [await readBody(c, 'user'), readUser(user)];
  const [names, others]: Record<string, string>[] = [{}, {}];
  if ('username' in input && input.username !== current.username) names.username = text(input.username, 'username');
  if ('email' in input && input.email !== current.email) names.email = emailAddress(input.email);
  if ('password' in input) Object.assign(others, newPassword(input.password));
  for (const field of ['bio', 'image']) if (field in input) others[field] = input[field] ? text(input[field], field, 2000) : '';
  lockNames(user, names, current);
  writeUser(user, { ...names, ...others });
  return c.json(await session(user, others.passwordVersion ?? c.var.passwordVersion));
});

accounts.post('/users/forgot-password', async (c) => {
  const email = emailAddress((await readBody(c, 'user')).email);
  const user = userByEmail(email);
  if (user) resetMail.enqueue({ user, email, passwordVersion: passwordVersionOf(user) });
  return c.body(null, 202);
});

accounts.post('/users/reset-password', async (c) => {
  const input = await readBody(c, 'user');
  const key = await resetKey(text(input.token, 'token'));
  const [user, version = ''] = expiring(key).get()?.text().split(' ') ?? [];
  if (!user) throw new ApiError(422, 'token', 'is invalid or has expired');
  const fields = newPassword(input.password);
  // Hashing is slow, so it comes before the lock. Only the read after the lock sees every earlier reset, by this token or another.
  turn.lock(`password:${user}`);
  if (version !== passwordVersionOf(user)) throw new ApiError(422, 'token', 'is older than the password');
  expiring(key).remove();
  writeUser(user, fields);
  return c.json(await session(user, fields.passwordVersion));
});

accounts.put('/user/avatar', async (c) => {
  const [user, type] = [signedIn(c), c.req.header('content-type') ?? ''];
  if (!IMAGE_TYPES.includes(type) || !c.req.raw.body) throw new ApiError(422, 'avatar', `must be one of ${IMAGE_TYPES.join(', ')}`);
  await blob(`avatar:${user}`).put(c.req.raw.body, { type });
  map(`user:${user}`).set('image', `/api/avatars/${user}`);
  return c.json(await session(user, c.var.passwordVersion));
});

accounts.get('/avatars/:user', (c) => blob(`avatar:${c.req.param('user')}`).response(c.req.raw, { inline: true }));
