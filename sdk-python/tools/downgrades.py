"""Finds the packages of which pip has installed an older release than the requirements allow.

    downgrades.py PACKAGES LOG REQUIREMENT...

pip passes over a release that has no usable wheel, and says so only in its LOG. That is an error here, with the exit status 1.
A release that pip has rejected for its dependencies gets a warning, because that is also how pip resolves ordinary conflicts.
"""

from __future__ import annotations

import re
import sys
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from importlib.metadata import Distribution, distributions
from pathlib import Path
from urllib.parse import unquote

from markers import GUEST
from pip._vendor.packaging.requirements import Requirement
from pip._vendor.packaging.specifiers import SpecifierSet
from pip._vendor.packaging.utils import canonicalize_name
from pip._vendor.packaging.version import InvalidVersion, Version

FILE = r"[ /\\]([\w.-]+?)-(\d[\w.!+]*?)(?:(?:-[\w.]+){3,4}\.whl|\.tar\.gz|\.tar\.bz2|\.zip)"
"""The file of a release, with the package and the version as groups."""


def releases(log: str, message: str) -> dict[str, set[Version]]:
    """The versions of each package that pip's log names after this message."""
    found: dict[str, set[Version]] = defaultdict(set)
    for name, version in set(re.findall(f"(?:{message}).*?{FILE}", log)):
        with suppress(InvalidVersion):
            found[canonicalize_name(name)].add(Version(version))
    return found


def allowed_versions(requirements: Iterable[str], installed: dict[str, Distribution]) -> dict[str, SpecifierSet]:
    """What the project and the installed packages together require of each package."""
    allowed: dict[str, SpecifierSet] = defaultdict(SpecifierSet)
    waiting = [(text, "") for text in requirements]
    seen = set()
    while waiting:
        text, extra = waiting.pop()
        try:
            requirement = Requirement(text)
        except ValueError:
            continue  # pip also accepts the path of a wheel.
        name = canonicalize_name(requirement.name)
        if name not in installed or (requirement.marker and not requirement.marker.evaluate({**GUEST, "extra": extra})):
            continue
        allowed[name] &= requirement.specifier
        for extra in ("", *requirement.extras):
            if (name, extra) not in seen:
                seen.add((name, extra))
                waiting += [(text, extra) for text in installed[name].requires or ()]
    return allowed


def check(packages: str, log: str, requirements: Iterable[str]) -> tuple[list[str], list[str]]:
    """The errors and the warnings."""
    installed: dict[str, Distribution] = {canonicalize_name(found.name): found for found in distributions(path=[packages])}
    usable = releases(log, "Found link")
    skipped = releases(log, "Skipping link|Link requires a different Python")
    tried = releases(log, "Downloading|Using cached|Processing")
    errors, warnings = [], []
    for name, allowed in sorted(allowed_versions(requirements, installed).items()):
        chosen = Version(installed[name].version)
        # A usable release that pip has not tried is yanked.
        others = (skipped[name] - usable[name]) | tried[name]
        newest = max((version for version in others if allowed.contains(version, bool(allowed.prereleases))), default=chosen)
        if newest <= chosen:
            continue
        advice = f'To accept {chosen}, add "{name}=={chosen}" to the dependencies in pyproject.toml.'
        if newest in tried[name]:
            warnings.append(f"{name} {chosen} is installed, because the dependencies of {newest} conflict or have no wheel. {advice}")
        else:
            errors.append(f"{name} {newest} has no wheel that numax can use. {advice}")
    return errors, warnings


def main() -> None:
    """The command line."""
    packages, log, *requirements = sys.argv[1:]
    errors, warnings = check(packages, unquote(Path(log).read_text(encoding="utf-8", errors="replace")), requirements)
    for warning in warnings:
        print(f"warning: {warning}", file=sys.stderr)
    if errors:
        sys.exit("\n".join(errors))


if __name__ == "__main__":
    main()
