import { readFileSync } from 'node:fs';
import starlight from '@astrojs/starlight';
import { deadLinks } from './generate/links.ts';
import { BASE, REPOSITORY, SITE } from './generate/project.ts';

function checkLinks(): void {
  const problems = deadLinks('dist', new URL(`${BASE}/`, SITE));
  if (problems.length) throw new Error(`the site has dead links:\n${problems.join('\n')}`);
}

export default {
  site: SITE.origin,
  base: `${BASE}/`,
  trailingSlash: 'always',
  integrations: [
    starlight({
      title: 'numax',
      logo: { src: '../../host/operate/dashboard/assets/icon.svg' },
      social: [{ icon: 'github', label: 'Source code', href: REPOSITORY }],
      sidebar: JSON.parse(readFileSync('src/content/sidebar.json', 'utf8')),
      routeMiddleware: './src/version-sidebar.ts',
      components: { LanguageSelect: './src/components/VersionSelect.astro' },
      customCss: ['./src/site.css'],
      expressiveCode: {
        shiki: { langAlias: { promql: 'r' } }, // There is no grammar for PromQL, and that of R fits.
        defaultProps: { frame: 'none' },
        // The first comment of a diff in a tutorial names the file, and must stay visible.
        frames: { extractFileNameFromCode: false },
        styleOverrides: { borderRadius: '0.4rem', codeFontSize: '0.8125rem' },
      },
    }),
    { name: 'check-links', hooks: { 'astro:build:done': checkLinks } },
  ],
};
