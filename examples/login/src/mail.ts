// Sends e-mail by a job. The request does not wait for the mail service, and a failure is retried.

import { env, fetch, queue } from '@numax/sdk';
import { decrypt, encrypt } from '@numax/sdk/better-auth';

type Message = { to: string; subject: string; encryptedText: string };

const mail = queue<Message>('mail', async ({ to, subject, encryptedText }, job) => {
  const text = await decrypt(encryptedText);
  if (!env.MAIL_URL) {
    // The link in a message is a secret, so only development logs it.
    if (env.BETTER_AUTH_URL) return job.fail('the variable MAIL_URL is not set');
    return console.log(`e-mail to ${to}: ${text}`);
  }
  const response = await fetch(env.MAIL_URL, {
    method: 'POST',
    // A job can run twice. With this key, the service sends the message once.
    headers: { authorization: `Bearer ${env.MAIL_TOKEN}`, 'content-type': 'application/json', 'idempotency-key': job.id },
    body: JSON.stringify({ from: env.MAIL_FROM, to, subject, text }),
  });
  if (response.status === 400 || response.status === 422) return job.fail(`the mail service refused the message with ${response.status}`);
  if (!response.ok) throw new Error(`the mail service responded with ${response.status}`);
});

/** Every node and every backup stores the job, so the text with its link is encrypted. */
export async function sendMail(to: string, subject: string, text: string): Promise<void> {
  mail.enqueue({ to, subject, encryptedText: await encrypt(text) });
}
