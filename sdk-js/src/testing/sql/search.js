// Imitates the host's tokenizer with SQLite's own. In scripts without spaces, the host makes each character a token. Here the
// indexed text and the search terms get an invisible separator around each such character, and results lose it again.

const SEPARATOR = '\u2063';
const UNSPACED = /[\u0e00-\u0eff\u1000-\u109f\u1780-\u17ff\u3001-\u312f\u31a0-\u31ff\u3400-\u9fff\uf900-\ufaff\uff66-\uff9f\u{20000}-\u{3ffff}]/gu;

/** A comment, a quoted text or name, a placeholder, a word or a sign. */
const TOKEN = /--.*|\/\*[^]*?\*\/|'(?:[^']|'')*'|"[^"]*"|\?\d*|\w+|\S/g;

export const TOKENIZER = `"unicode61 remove_diacritics 2 categories 'L* N* Co M*' separators '\ufe0f'"`;

/** @param {string} text */
const separated = (text) => text.replace(UNSPACED, `${SEPARATOR}$&${SEPARATOR}`);

/** A cell as the `search` table holds it. The escapes of valid JSON are decoded. @param {unknown} cell */
export function indexed(cell) {
  if (typeof cell !== 'string') return cell;
  try {
    JSON.parse(cell);
    return separated(cell.replace(/(?:\\u.{4}|\\.)+/g, (escapes) => JSON.parse(`"${escapes}"`)));
  } catch {
    return separated(cell);
  }
}

/** @param {unknown} cell */
export const withoutSeparators = (cell) => (typeof cell === 'string' ? cell.replaceAll(SEPARATOR, '') : cell);

/**
 * Separates the characters in the literals and parameters that follow `MATCH`, `x_search(` or `x_search =`.
 * @param {string} statement without named placeholders
 * @param {unknown[]} given
 * @returns {[string, unknown[]]}
 */
export function withSearchTerms(statement, given) {
  const parameters = [...given];
  let [count, previous, inTerms] = [0, '', false];
  const text = statement.replace(TOKEN, (token) => {
    inTerms = /^match$/i.test(token) || (/_search"?$/i.test(previous) && /^[(=]/.test(token)) || (inTerms && /^['?|(]/.test(token));
    previous = token;
    if (token[0] === '?') {
      const number = Number(token.slice(1)) || count + 1;
      const value = given[number - 1];
      count = Math.max(count, number);
      if (inTerms && typeof value === 'string') parameters[number - 1] = separated(value);
    }
    return inTerms ? separated(token) : token;
  });
  return [text, parameters];
}
