// Requests the paths in its arguments from a test node. It is a program of its own, because these errors fail a test.

import { argv } from 'node:process';
import { node } from '@numax/sdk/test';
import { uncaught } from './uncaught.js';

const here = node({ default: { fetch: async ({ url }) => (await uncaught[url.split('/').at(-1)](), new Response()) } });
for (const name of argv.slice(2)) console.error(`${name}: ${(await here.fetch(`/${name}`)).status}`);
