"""docs/faults.md, from what was seen: a line for each play and fault, and the soak. Each run replaces its own."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

from tests.chaos.faults import FAULTS
from tests.chaos.soak import Soaked
from tests.chaos.workloads import PLAYS, Seen

PAGE = Path(__file__).parents[2] / "docs" / "faults.md"
HEAD = """# What zktui does when the way to the cluster is in trouble

Made by `make chaos`, which plays each line on the embedded cluster with real ZooKeeper servers. Between zktui and the
API server stands a wire that does this to seven of ten requests, port-forwards among them:

| | from | for |
|---|---|---|
{method}

Held to in every line: nothing is called a fault of zktui's own; whoever fails says what was not changed or what to do
next; no member is moved that did not have to be, none twice, never two at once; each cordon is taken back or named; the
journal says how it ended; and what was left half done can be ended once the trouble is over. A 429 fails no command.

A soak fails if its last third holds 5 % more memory than its second, or if it ends with over 3 file descriptors more
than at an earlier rest. Run it on a quiet machine: on a busy one zktui dials ahead, at three descriptors a connection.
"""
COLUMNS = "| trouble | requests hit | exit | after | last words |\n|---|--:|--:|--:|---|"
SOAK = "For longer: `make chaos SOAK=SECONDS`"


def keep(seen: Sequence[Seen]) -> None:
    parts = _parts()
    for name in {each.play for each in seen}:
        rows = {row.split(" | ")[0].removeprefix("| "): row for row in parts.get(_title(name), "").splitlines()}
        rows |= {each.fault: _row(each) for each in seen if each.play == name}
        parts[_title(name)] = "\n".join((COLUMNS, *(rows[fault] for fault in FAULTS if fault in rows)))
    _write(parts)


def keep_soak(soaked: Soaked) -> None:
    _write({**_parts(), SOAK: str(soaked)})


def _parts() -> dict[str, str]:
    """By title, as they are."""
    text = PAGE.read_text() if PAGE.exists() else ""
    return dict(re.findall(r"(?ms)^## (.*?)\n\n(.*?)(?=\n## |\Z)", text))


def _write(parts: dict[str, str]) -> None:
    method = "\n".join(f"| {name} | {_from(play.begins)} | {play.seconds:.0f} s |" for name, play in PLAYS.items())
    order = (*map(_title, PLAYS), SOAK)
    sections = (f"## {title}\n\n{parts[title].strip()}\n" for title in order if title in parts)
    PAGE.write_text("\n".join((HEAD.format(method=method), *sections)))


def _title(name: str) -> str:
    return f"{name.capitalize()}: `{f'zktui {PLAYS[name].command}'.strip()}`"


def _from(begins: str) -> str:
    known = {"": "its first request", "eviction": "the eviction", "watch=true": "the first watch", "limit=": "a list"}
    return known.get(begins, "the StatefulSet's turn")


def _row(seen: Seen) -> str:
    said = re.sub(r" --kubeconfig \S+|(?<=127\.0\.0\.1):\d+", "", seen.said).replace("|", "\\|").replace("<", "&lt;")
    told = f"**wrong: {seen.wrong[0].splitlines()[0]}**" if seen.wrong else said
    return f"| {seen.fault} | {seen.hit} | {seen.code} | {seen.seconds:.0f} s | {told} |"
