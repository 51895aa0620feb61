// The build's part of `AsyncLocalStorage`: rewrites `await x` as `await __numaxAwait(x)`. The engine has no hook for `await`.

/** @typedef {{ type: string, start: number, end: number }} SyntaxNode A node of an ESTree. */
/** @typedef {{ offset: number, text: string }} Insertion */
/** @typedef {{ generatedLine: number, generatedColumn: number }} Entry */
/** @typedef {{ payload: object, findEntry(row: number, column: number): Entry }} SourceMap */

/** @type {(tree: SyntaxNode) => Insertion[]} */
function insertionsFor(tree) {
  const insertions = [];
  const pending = [tree];
  for (let node; (node = pending.pop()); ) {
    if (node.type === 'AwaitExpression') {
      insertions.push({ offset: node.start + 'await'.length, text: ' __numaxAwait(' }, { offset: node.end, text: ')' });
    }
    for (const child of /** @type {any[]} */ (Object.values(node).flat())) if (child?.type) pending.push(child);
  }
  return insertions.sort((one, other) => one.offset - other.offset);
}

/**
 * The source map of the code with its insertions.
 * @param {SourceMap} map
 * @param {Map<number, { column: number, length: number }[]>} rows the insertions of each row in order, at their original columns
 * @returns {SourceMap}
 */
function shifted(map, rows) {
  /** @type {(row: number, column: number) => number} */
  function toOriginal(row, column) {
    for (const insertion of rows.get(row) ?? []) {
      if (column >= insertion.column) column = Math.max(column - insertion.length, insertion.column - 1);
    }
    return column;
  }
  /** @type {(row: number, column: number) => number} */
  const toRewritten = (row, column) =>
    (rows.get(row) ?? []).filter((insertion) => insertion.column <= column).reduce((sum, { length }) => sum + length, column);
  return {
    payload: map.payload,
    findEntry(row, column) {
      const entry = map.findEntry(row, toOriginal(row, column));
      return { ...entry, generatedColumn: toRewritten(entry.generatedLine, entry.generatedColumn) };
    },
  };
}

/**
 * Rewrites a bundle. It must have no `for await`, whose waits are implicit.
 * @param {string} code
 * @param {SyntaxNode} tree the parsed code
 * @param {SourceMap} map
 */
export function withTrackedAwaits(code, tree, map) {
  const rows = new Map();
  let rewritten = '';
  let copied = 0;
  let row = 0;
  for (const { offset, text } of insertionsFor(tree)) {
    const part = code.slice(copied, offset);
    rewritten += part + text;
    copied = offset;
    row += part.split('\n').length - 1;
    const column = offset - code.lastIndexOf('\n', offset - 1) - 1;
    rows.set(row, [...(rows.get(row) ?? []), { column, length: text.length }]);
  }
  return { code: rewritten + code.slice(copied), map: shifted(map, rows) };
}
