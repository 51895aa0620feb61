// Checks a compiled query for the functions and tables that the host refuses.

/** The functions that a query may call. A test compares them with the host's list. */
export const FUNCTIONS = `
  abs char coalesce concat concat_ws format glob hex if ifnull iif instr length like likelihood likely lower ltrim max min
  nullif octet_length printf quote replace round rtrim sign substr substring trim typeof unicode unlikely upper zeroblob
  acos acosh asin asinh atan atan2 atanh ceil ceiling cos cosh degrees exp floor ln log log10 log2 mod pi pow power radians
  sin sinh sqrt tan tanh trunc
  avg count group_concat string_agg sum total
  cume_dist dense_rank first_value lag last_value lead nth_value ntile percent_rank rank row_number
  date datetime julianday strftime time timediff unixepoch
  -> ->> json json_array json_array_length json_extract json_group_array json_group_object json_insert json_object json_quote
  json_remove json_replace json_set json_type json_valid
  bm25 highlight match snippet`.trim().split(/\s+/);

const DATE_FUNCTIONS = ['date', 'datetime', 'julianday', 'strftime', 'time', 'timediff', 'unixepoch'];

/**
 * Why the host would refuse the query, if it would.
 * @param {string} statement
 * @param {Iterable<unknown[]>} instructions the result of EXPLAIN
 */
export function refusal(statement, instructions) {
  const text = statement.toLowerCase();
  for (const [, opcode, , rootPage, , operand] of instructions) {
    const name = /^(Function|PureFunc|AggStep)/.test(String(opcode)) && String(operand).replace(/\(.*/, '').toLowerCase();
    if (name && !FUNCTIONS.includes(name)) return `a query cannot call ${name}(); compute the value in the module and pass it as a parameter`;
    // The host finds this while the query runs, so it also refuses 'now' in a parameter or a cell.
    if (name && DATE_FUNCTIONS.includes(name) && (text.includes("'now'") || text.includes(`${name}()`))) {
      return 'a query cannot read the clock; pass the current time as a parameter';
    }
    // The first page holds `sqlite_schema`.
    if (opcode === 'OpenRead' && rootPage === 1n) return "a query can read only the tables that the module's policy declares under [tables]";
  }
  return undefined;
}
