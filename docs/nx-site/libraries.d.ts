// `cargo xtask lint` checks the site without installing its libraries.
declare module '@astrojs/*';
declare module 'astro:content';
declare module 'htmlparser2';
declare module 'mdast-util-to-string';
declare module 'remark';
declare module 'remark-gfm';
declare module 'unist-util-visit';
declare module 'yaml';
