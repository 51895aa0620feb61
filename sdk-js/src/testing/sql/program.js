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

/** For each date function, the arguments that are time values. @type {Record<string, bigint[]>} */
const DATE_FUNCTIONS = { date: [0n], datetime: [0n], julianday: [0n], strftime: [1n], time: [0n], timediff: [0n, 1n], unixepoch: [0n] };

/** A literal that means the current time, or a call without a time value. */
const READS_CLOCK = /'now'|\b(date|datetime|julianday|time|unixepoch)\s*\(\s*('subsec(ond)?'|\))|\bstrftime\s*\(\s*('[^']*'|\?\d*)\s*(,\s*'subsec(ond)?'|\))/i;

/**
 * Why the host would refuse the query, if it would.
 * @param {string} statement
 * @param {any[][]} instructions the result of EXPLAIN
 * @param {unknown[]} parameters
 */
export function refusal(statement, instructions, parameters) {
  const loadsOfNow = instructions.filter(([, opcode, p1]) => opcode === 'Variable' && /^(now|subsec|subsecond)$/i.test(String(parameters[Number(p1) - 1])));
  for (const [, opcode, p1, p2, , operand] of instructions) {
    const name = /^(Function|PureFunc|AggStep)/.test(String(opcode)) && String(operand).replace(/\(.*/, '').toLowerCase();
    if (name && !FUNCTIONS.includes(name)) return `a query cannot call ${name}(); compute the value in the module and pass it as a parameter`;
    // A call's P1 marks its constant arguments, and P2 is the register of its first one.
    const times = name ? DATE_FUNCTIONS[name] : undefined;
    if (times && (READS_CLOCK.test(statement) || (p1 && loadsOfNow.some((load) => times.includes(BigInt(load[3]) - BigInt(p2)))))) {
      return 'a query cannot read the clock; pass the current time as a parameter';
    }
    // The first page holds `sqlite_schema`.
    if (opcode === 'OpenRead' && p2 === 1n) return "a query can read only the tables that the module's policy declares under [tables]";
  }
  return undefined;
}
