// Adds an import map for the packages in node_modules, so that the page needs no bundler.

/** @type {Record<string, string>} */
const imports = {};

/** @param {string} prefix @param {string} names Separated by spaces. @param {string} suffix */
function map(prefix, names, suffix) {
  for (const name of names.split(' ')) imports[prefix + name] = `./node_modules/${prefix}${name}${suffix}`;
}

map('@codemirror/', 'commands language state streamparser view', '/dist/index.js');
map('@lezer/', 'common highlight markdown', '/dist/index.js');
map('', '@marijn/find-cluster-break y-codemirror.next', '/src/index.js');
map('', 'crelt w3c-keyname', '/index.js');
map('', 'style-mod', '/src/style-mod.js');
map('', 'y-websocket', '/src/y-websocket.js');
map('', 'yjs', '/dist/yjs.mjs');
map('y-protocols/', 'auth awareness sync', '.js');
map('lib0/', 'array binary broadcastchannel buffer decoding dom encoding environment error function iterator', '.js');
map('lib0/', 'logging map math mutex object observable pair promise random set string time url webcrypto', '.js');

// TipTap and hocuspocus
const prosemirror = 'commands dropcursor gapcursor history keymap model schema-list state transform view';
map('prosemirror-', prosemirror, '/dist/index.js');
for (const name of prosemirror.split(' ')) imports[`@tiptap/pm/${name}`] = imports[`prosemirror-${name}`];
map('@tiptap/', 'core extensions starter-kit y-tiptap', '/dist/index.js');
map('@tiptap/extension-', 'blockquote bold code code-block collaboration collaboration-caret document hard-break', '/dist/index.js');
map('@tiptap/extension-', 'heading horizontal-rule italic link list paragraph strike text underline', '/dist/index.js');
map('', '@tiptap/core/jsx-runtime', '/index.js');
map('', 'orderedmap rope-sequence', '/dist/index.js');
map('', 'linkifyjs', '/dist/linkify.mjs');
map('', '@hocuspocus/common', '/dist/hocuspocus-common.esm.js');
map('', '@hocuspocus/provider', '/dist/hocuspocus-provider.esm.js');
map('', '@lifeomic/attempt', '/dist/es6/src/index.js');
map('lib0/', 'diff eventloop hash/sha256', '.js');

document.head.append(Object.assign(document.createElement('script'), { type: 'importmap', text: JSON.stringify({ imports }) }));
