"""Imitates the host's tokenizer with SQLite's own.

In scripts without spaces, the host makes each character a token. Here the indexed text and the search terms get an invisible
separator around each such character, and results lose it again.
"""

from __future__ import annotations

import json
import re
from contextlib import suppress
from typing import Any

from numax._memory.statement import TOKEN

SEPARATOR = "\u2063"
UNSPACED = "[\u0e00-\u0eff\u1000-\u109f\u1780-\u17ff\u3001-\u312f\u31a0-\u31ff\u3400-\u9fff\uf900-\ufaff\uff66-\uff9f\U00020000-\U0003ffff]"

TOKENIZER = "\"unicode61 remove_diacritics 2 categories 'L* N* Co M*' separators '\ufe0f'\""


def _separated(text: str) -> str:
    return re.sub(UNSPACED, rf"{SEPARATOR}\g<0>{SEPARATOR}", text)


def well_formed(text: str) -> str:
    """The text with U+FFFD in place of each half of a surrogate pair."""
    return re.sub("[\ud800-\udfff]", "\ufffd", text)


def indexed(text: str | None) -> str | None:
    """A cell as the `search` table holds it. The escapes of valid JSON are decoded."""
    if text is None:
        return None
    with suppress(ValueError, RecursionError):
        json.loads(text)
        text = re.sub(r"(?:\\u.{4}|\\.)+", lambda escapes: well_formed(json.loads(f'"{escapes[0]}"')), text)
    return _separated(text)


def without_separators(content: bytes) -> str:
    return content.decode(errors="replace").replace(SEPARATOR, "")


def with_search_terms(statement: str, given: list[Any]) -> tuple[str, list[Any]]:
    """Separates the characters in the literals and parameters that follow `MATCH`, `x_search(` or `x_search =`.

    The statement must have no named placeholders.
    """
    tokens, parameters = [], list(given)
    count, previous, in_terms = 0, "", False
    for token in re.findall(TOKEN, statement):
        if not token.isspace():
            begins = token.lower() == "match" or (previous.endswith("_search") and token in ("(", "="))
            in_terms = begins or (in_terms and token[0] in "'?|(")
            previous = token.lower().strip('"')
        if token[0] == "?":
            number = int(token[1:] or count + 1)
            count = max(count, number)
            if in_terms and number > 0 and isinstance(value := given[number - 1], str):
                parameters[number - 1] = _separated(value)
        tokens.append(_separated(token) if in_terms else token)
    return "".join(tokens), parameters
