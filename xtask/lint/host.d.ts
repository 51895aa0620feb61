// The host's interfaces are bound while a module is built, and have no declarations.
declare module 'wasi:*';
declare module 'numax:*';
// The module's own copy of Hono, which the bundler supplies.
declare module 'numax-hono';
