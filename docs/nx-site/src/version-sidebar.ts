// The configured sidebar has one group for each version. This middleware shows only the group of the page's version.

import { BASE } from '../generate/project.ts';

interface Group {
  label: string;
  entries: Group[];
}

interface Route {
  id: string;
  sidebar: Group[];
  pagination: Record<'prev' | 'next', { href: string } | undefined>;
}

export function onRequest(context: { locals: { starlightRoute: Route } }): void {
  const route = context.locals.starlightRoute;
  const [version] = route.id.split('/');
  route.sidebar = route.sidebar.find((group) => group.label === version)?.entries ?? [];
  for (const side of ['prev', 'next'] as const) {
    if (!route.pagination[side]?.href.startsWith(`${BASE}/${version}/`)) route.pagination[side] = undefined;
  }
}
