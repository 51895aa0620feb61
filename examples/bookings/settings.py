"""The module's environment variables. Only handlers read them, so that the top level need not run in each instance."""

import os


def setting(name: str, default: str = "") -> str:
    """Refuses an empty value, because anyone could sign with an empty secret."""
    value = os.environ.get(name) or default
    if not value:
        raise RuntimeError(f"the variable {name} is not set; pass it with --env")
    return value
