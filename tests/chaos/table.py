"""Write the results to docs/verification/faults.md: a row for each workload and fault, and a section for the soak test.

A run replaces only the results that it produced.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

from tests.chaos.faults import FAULTS, FaultStorm
from tests.chaos.soak import SoakResult
from tests.chaos.workloads import WORKLOADS, WorkloadResult

PAGE_PATH = Path(__file__).parents[2] / "docs" / "verification" / "faults.md"
INTRO_TEMPLATE = """# Behavior under network faults

This page shows how zktui behaves when its connection to the API server fails; `make chaos` generates it.

Each workload runs on the demo cluster, once for each fault. For a few seconds, a proxy between zktui and the API server
injects that fault into {share:.0%} of the requests, including port-forwards. A number is the HTTP status that the proxy
returns.

| Workload | Faults start at | Faults last |
|---|---|--:|
{method}

Every test must meet these conditions. A row that does not is marked as **failed**.

- zktui reports no internal error, and a 429 never makes a command fail.
- A command that fails says what was not changed, what is unknown, or what to do next.
- No member is replaced needlessly or twice, and at most one is down at a time.
- Every cordon is removed or reported, and the journal records the outcome.
- Interrupted work can be completed after the faults end.
- The UI keeps running, and shows current data again after the faults end.

"Output" is the last unindented line of a command's output. For the UI, it is the first line of the first alert.
"""
TABLE_HEADER = "| Fault | Requests affected | Exit code | Output |\n|---|--:|--:|---|"
TRIGGER_DESCRIPTIONS = {
    "": "the first request",
    "limit=": "the first list",
    "/statefulsets/": "the first request for the StatefulSet",
    "PATCH .*/statefulsets": "the first patch of the StatefulSet",
    "eviction": "the eviction",
    "watch=true": "the first watch",
}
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
        f"| {_format_name(name)} | {TRIGGER_DESCRIPTIONS[workload.trigger]} | {workload.seconds:.0f}s |"
        for name, workload in WORKLOADS.items()
    )
    order = (*map(_format_title, WORKLOADS), SOAK_TITLE)
    rendered = (f"## {title}\n\n{sections[title].strip()}\n" for title in order if title in sections)
    PAGE_PATH.write_text("\n".join((INTRO_TEMPLATE.format(method=method, share=FaultStorm.share), *rendered)))


def _format_name(name: str) -> str:
    return name.capitalize() if WORKLOADS[name].command else "UI"


def _format_title(name: str) -> str:
    return f"{_format_name(name)}: `{f'zktui {WORKLOADS[name].command}'.strip()}`"


def _format_row(result: WorkloadResult) -> str:
    output = f"**failed:** {result.problems[0].splitlines()[0]}" if result.problems else result.outcome
    portable = re.sub(r" --kubeconfig \S+|(?<=127\.0\.0\.1):\d+", "", output)
    escaped = portable.replace("|", "\\|").replace("<", "&lt;")
    return f"| {result.fault} | {result.hits} | {result.code} | {escaped} |"
