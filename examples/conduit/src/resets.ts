// Sends reset tokens by a job, which is retried while the mail service is down.

import { env, expiring, queue, sql } from '@numax/sdk';
import { secret } from './auth.ts';

const RESET_TTL = 15 * 60_000;

const utf8 = (text: string) => new TextEncoder().encode(text);
const base64 = (bytes: ArrayBuffer): string => btoa(String.fromCharCode(...new Uint8Array(bytes)));

/** Only the hash of a reset token is stored. Its value is the user and the version of the password, with a space between them. */
export async function resetKey(token: string): Promise<string> {
  return `reset:${base64(await crypto.subtle.digest('SHA-256', utf8(token)))}`;
}

/** Every attempt of a job gets the same token, because a mail service refuses a known idempotency key with another body. */
async function tokenOf(job: string): Promise<string> {
  const key = await crypto.subtle.importKey('raw', utf8(secret()), { name: 'HMAC', hash: 'SHA-256' }, false, ['sign']);
  const signature = await crypto.subtle.sign('HMAC', key, utf8(`reset:${job}`));
  return base64(signature).replace(/\W/g, '');
}

type Reset = { user: string; email: string; passwordVersion: string };

/** The handler makes the token, because every node would store a token in the payload. */
export const resetMail = queue<Reset>('reset-mail', async ({ user, email: to, passwordVersion }, job) => {
  const [current] = sql`SELECT 1 FROM users WHERE id = ${user} AND email = ${to} AND password_version = ${passwordVersion}`;
  if (!current) return;
  const token = await tokenOf(job.id);
  expiring(await resetKey(token)).set(`${user} ${passwordVersion}`, { ttl: RESET_TTL });
  // This is for development. A real app never logs a token.
  if (!env.MAIL_URL) return console.log(`reset token for ${to}: ${token}`);
  // The request commits the token first.
  const response = await fetch(env.MAIL_URL, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': job.id },
    body: JSON.stringify({ to, subject: 'Reset your password', text: `Your reset token is ${token}` }),
  });
  if (response.status === 422) return job.fail('the mail service has refused the address');
  if (!response.ok) throw new Error(`the mail service has responded with ${response.status}`);
});
