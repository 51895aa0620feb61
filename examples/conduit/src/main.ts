// Conduit, the RealWorld blogging app. Its API is under /api, and its page is public/index.html.

import { NumaxError, turn } from '@numax/sdk';
import { Hono } from 'hono';
import { cors } from 'hono/cors';
import { accounts } from './accounts.ts';
import { articles } from './articles.ts';
import { type App, authenticate } from './auth.ts';
import { comments } from './comments.ts';
import { ApiError, explain } from './input.ts';
import { profiles } from './profiles.ts';

const app = new Hono<App>().basePath('/api').use(cors(), authenticate);
for (const routes of [accounts, profiles, articles, comments]) app.route('/', routes);

app.onError((thrown, c) => {
  turn.rollback();
  const error = explain(thrown);
  if (error instanceof ApiError) return Response.json({ errors: { [error.field]: [error.message] } }, { status: error.status });
  console.error(error);
  if (error instanceof NumaxError) return Response.json({ errors: { server: [error.publicMessage] } }, { status: error.status });
  return c.json({ errors: { server: ['failed'] } }, 500);
});

export default app;
