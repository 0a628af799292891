"""Write the results to docs/verification/faults.md: a row for each workload and fault, and a section for the soak test.

A run replaces only the results that it produced.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

from tests.chaos.faults import FAULTS
from tests.chaos.soak import SoakResult
from tests.chaos.workloads import WORKLOADS, WorkloadResult

PAGE_PATH = Path(__file__).parents[2] / "docs" / "verification" / "faults.md"
INTRO_TEMPLATE = """# Behavior under network faults

`make chaos` generates this page. It runs each workload on the demo cluster, with real ZooKeeper servers. A proxy
between zktui and the API server injects one kind of fault into 70% of the requests, including port-forwards.

| workload | faults start at | duration |
|---|---|--:|
{method}

Every run must meet these conditions:

- zktui reports no internal error, and a 429 never makes a command fail.
- A command that fails says what was not changed, or what to do next.
- No member is replaced needlessly or twice, and at most one is down at a time.
- Every cordon is removed or reported, and the journal records the outcome.
- Interrupted work can be completed after the faults end.
- The UI keeps running, and shows current data again after the faults end. Its rows quote the first alert.

The soak test fails if its last third uses over 5% more memory than its second, or if it ends with over 3 more idle file
descriptors than after an earlier third. Run it on an idle machine: on a busy one zktui opens connections in advance,
and each takes three descriptors.
"""
TABLE_HEADER = "| fault | requests hit | exit code | time | outcome |\n|---|--:|--:|--:|---|"
SOAK_TITLE = "Soak test: `make chaos SOAK=SECONDS`"


def save_results(results: Sequence[WorkloadResult]) -> None:
    sections = _read_sections()
    for name in {result.workload for result in results}:
        rows = {
            row.split(" | ")[0].removeprefix("| "): row for row in sections.get(_format_title(name), "").splitlines()
        }
        rows |= {result.fault: _format_row(result) for result in results if result.workload == name}
        sections[_format_title(name)] = "\n".join((TABLE_HEADER, *(rows[fault] for fault in FAULTS if fault in rows)))
    _write_page(sections)


def save_soak_result(soak_result: SoakResult) -> None:
    _write_page({**_read_sections(), SOAK_TITLE: str(soak_result)})


def _read_sections() -> dict[str, str]:
    """Return the page's current sections by title."""
    text = PAGE_PATH.read_text() if PAGE_PATH.exists() else ""
    return dict(re.findall(r"(?ms)^## (.*?)\n\n(.*?)(?=\n## |\Z)", text))


def _write_page(sections: dict[str, str]) -> None:
    method = "\n".join(
        f"| {name} | {_describe_trigger(workload.trigger)} | {workload.seconds:.0f}s |"
        for name, workload in WORKLOADS.items()
    )
    order = (*map(_format_title, WORKLOADS), SOAK_TITLE)
    rendered = (f"## {title}\n\n{sections[title].strip()}\n" for title in order if title in sections)
    PAGE_PATH.write_text("\n".join((INTRO_TEMPLATE.format(method=method), *rendered)))


def _format_title(name: str) -> str:
    return f"{name.capitalize()}: `{f'zktui {WORKLOADS[name].command}'.strip()}`"


def _describe_trigger(trigger: str) -> str:
    descriptions = {
        "": "the first request",
        "eviction": "the eviction",
        "watch=true": "the first watch",
        "limit=": "the first list",
    }
    return descriptions.get(trigger, "the StatefulSet request")


def _format_row(result: WorkloadResult) -> str:
    quoted = (
        re.sub(r" --kubeconfig \S+|(?<=127\.0\.0\.1):\d+", "", result.outcome).replace("|", "\\|").replace("<", "&lt;")
    )
    outcome = f"**failed: {result.problems[0].splitlines()[0]}**" if result.problems else quoted
    return f"| {result.fault} | {result.hits} | {result.code} | {result.seconds:.0f}s | {outcome} |"
