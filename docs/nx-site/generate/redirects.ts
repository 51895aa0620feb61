// Addresses that the site keeps, although no page has them.

import path from 'node:path';
import { LATEST } from './project.ts';

/** The slug of each removed page, and that of the page which has its content. */
export const MOVED: Record<string, string> = {
  'design/blobs': 'guides/blobs',
  'design/chaos': 'guides/testing',
  'design/claims': 'guides/claims',
  'design/copies': 'guides/copies',
  'design/data-model': 'guides/data',
  'design/database': 'guides/database',
  'design/dissemination': 'design/replication',
  'design/expiry': 'guides/expiry',
  'design/history': 'guides/recover',
  'design/jobs': 'guides/jobs',
  'design/lists': 'guides/data',
  'design/locks': 'guides/locks',
  'design/membership': 'design/replication',
  'design/releases': 'guides/deploy',
  'design/requests': 'guides/http',
  'design/rich-documents': 'guides/documents',
  'design/sdks': 'guides/sdks',
  'design/simulation': 'design/testing',
  'design/size': 'guides/choosing',
  'design/snapshots': 'guides/snapshots',
  'design/sql': 'guides/sql',
  'design/transport-and-identity': 'design/replication',
  'design/turns': 'guides/turns',
  'guides/alerts': 'guides/monitoring',
  'guides/chaos': 'guides/testing',
  'guides/compatibility': 'guides/upgrading',
  'guides/dashboard': 'guides/monitoring',
  'guides/data-shape': 'guides/data',
  'guides/erase': 'guides/recover',
  'guides/files': 'guides/blobs',
  'guides/hocuspocus': 'guides/documents',
  'guides/job-queues': 'guides/jobs',
  'guides/presigned-urls': 'guides/blobs',
  'guides/registries': 'guides/deploy',
  'guides/rules': 'guides/locks',
  'guides/sites': 'guides/cluster',
  'guides/telemetry': 'guides/monitoring',
  'guides/top': 'guides/monitoring',
  'guides/tracing': 'guides/monitoring',
  'whitepaper': 'guides/choosing',
};

/** Maps each such address to its page. Both are relative to the site's base. `slugs` are the pages of the latest version. */
export function redirects(slugs: string[]): Map<string, string> {
  const targets = new Map(slugs.map((slug) => [path.posix.join('latest', slug), path.posix.join(LATEST, slug)]));
  for (const [from, to] of Object.entries(MOVED)) {
    if (slugs.includes(from)) throw new Error(`${from} is a page, so it cannot redirect: remove it from MOVED in redirects.ts`);
    if (!slugs.includes(to)) throw new Error(`${from} redirects to ${to}, which is not a page: correct MOVED in redirects.ts`);
    for (const version of ['latest', LATEST]) targets.set(`${version}/${from}`, `${LATEST}/${to}`);
  }
  return targets;
}
