"""Refuses the statements that the host refuses. It uses no authorizer, which would also see what FTS5 does internally."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from numax._limits import refuse

NO_SELECT = "a query must be a SELECT; to change a row, write the value that it comes from"

FUNCTIONS = """
    abs char coalesce concat concat_ws format glob hex if ifnull iif instr length like likelihood likely lower ltrim max min
    nullif octet_length printf quote replace round rtrim sign substr substring trim typeof unicode unlikely upper zeroblob
    acos acosh asin asinh atan atan2 atanh ceil ceiling cos cosh degrees exp floor ln log log10 log2 mod pi pow power radians
    sin sinh sqrt tan tanh trunc
    avg count group_concat string_agg sum total
    cume_dist dense_rank first_value lag last_value lead nth_value ntile percent_rank rank row_number
    date datetime julianday strftime time timediff unixepoch
    -> ->> json json_array json_array_length json_extract json_group_array json_group_object json_insert json_object json_quote
    json_remove json_replace json_set json_type json_valid
    bm25 highlight match snippet
""".split()
"""The functions that a query may call. A test compares them with the host's list."""

DATE_FUNCTIONS = {"date": [0], "datetime": [0], "julianday": [0], "strftime": [1], "time": [0], "timediff": [0, 1], "unixepoch": [0]}
"""For each date function, the arguments that are time values."""

NOW = "now|subsec|subsecond"
READS_CLOCK = (
    rf"'now'|\b(date|datetime|julianday|time|unixepoch)\s*\(\s*('({NOW})'|\))"
    rf"|\bstrftime\s*\(\s*('[^']*'|\?\d*)\s*(,\s*'({NOW})'|\))"
)
"""A literal that means the current time, or a call without a time value."""

TOKEN = r"""(?s)\s+|--[^\n]*|/\*.*?(?:\*/|\Z)|'(?:[^']|'')*'|"(?:[^"]|"")*"|`[^`]*`|\[[^\]]*\]|\?[0-9]*|[:@$]?\w[\w$]*|."""
"""Space, a comment, a quoted text or name, a placeholder, a word or a sign."""


def checked_statement(statement: str, given: int) -> str:
    """The statement with numbers in place of named placeholders, if it is one SELECT with `given` parameters."""
    named: dict[str, int] = {}
    numbered, tokens, placeholders = [], [], 0
    for token in re.findall(TOKEN, statement):
        if not re.match(r"\s|--|/\*", token):
            tokens.append(token.lower())
        if token[0] == "?":
            placeholders = placeholders + 1 if token == "?" else max(placeholders, int(token[1:]))
        elif re.match("[:@$].", token):
            placeholders += token not in named
            token = f"?{named.setdefault(token, placeholders)}"
        numbered.append("" if token == ";" else token)
    while tokens and tokens[-1] == ";":
        tokens.pop()
    if not tokens or tokens[0] not in ("select", "with", "values"):
        refuse(NO_SELECT)
    if ";" in tokens:
        refuse("a query must be one statement")
    if any(token.lstrip('"`[').startswith("pragma_") for token in tokens):
        refuse("a query cannot use PRAGMA")
    if placeholders != given:
        refuse(f"the query has {placeholders} placeholders, but {given} parameters")
    return "".join(numbered)


def with_strict_names(statement: str) -> str:
    """The statement with backticks around double-quoted names. SQLite cannot take those for strings, and neither does the host."""

    def strict(token: re.Match[str]) -> str:
        is_name = len(token[0]) > 1 and token[0][0] == '"'
        return "`" + token[0][1:-1].replace('""', '"').replace("`", "``") + "`" if is_name else token[0]

    return re.sub(TOKEN, strict, statement)


def check_program(statement: str, instructions: Sequence[Any], parameters: Sequence[Any]) -> None:
    """Checks the result of EXPLAIN for functions and tables."""
    text = statement.lower()
    loads = [(parameters[p1 - 1], register) for _, opcode, p1, register, *_ in instructions if opcode == "Variable"]
    now_registers = [register for value, register in loads if isinstance(value, str) and re.fullmatch(NOW, value.lower())]
    for _, opcode, p1, p2, _, operand, *_ in instructions:
        name = operand.partition("(")[0].lower() if opcode.startswith(("Function", "PureFunc", "AggStep")) else None
        if name and name not in FUNCTIONS:
            refuse(f"a query cannot call {name}(); compute the value in the module and pass it as a parameter")
        # A call's P1 marks its constant arguments, and P2 is the register of its first one.
        times = DATE_FUNCTIONS.get(name or "", [])
        if times and (re.search(READS_CLOCK, text) or (p1 and any(p2 + at in now_registers for at in times))):
            refuse("a query cannot read the clock; pass the current time as a parameter")
        if opcode == "OpenRead" and p2 == 1:  # The first page holds `sqlite_schema`.
            refuse("a query can read only the tables that the module's policy declares under [tables]")
