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

document.head.append(Object.assign(document.createElement('script'), { type: 'importmap', text: JSON.stringify({ imports }) }));
