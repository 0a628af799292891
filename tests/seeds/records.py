"""Turns the JSON output of a plan or a drain into lines for people. Does no I/O."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from tests.seeds.plans import iter_subjects


@dataclass(frozen=True)
class OutputLine:
    text: str
    code: str | None = None


def describe_records(records: Sequence[Any]) -> Iterator[OutputLine]:
    """Yield the findings, the events that are not routine, and the result from `zktui maintain -o jsonl`."""
    started_at = next((record["time"] for record in records if "seq" in record), 0.0)
    for record in records:
        if "findings" in record:
            yield from _describe_plan(record)
        elif "seq" not in record:
            yield OutputLine(f"{record['kind']}: {record.get('message')}")
        elif not record.get("routine"):
            text = f"{record['time'] - started_at:5.1f} s  {record['kind']}: {record['text']}"
            code = record.get("data", {}).get("code")
            yield OutputLine(text, f"{record['kind']}:{code}" if code else None)


def _describe_plan(plan: Any) -> Iterator[OutputLine]:
    for blocker in plan.get("blockers", ()):
        yield OutputLine(f"stop:{blocker['code']}  {blocker['message']}", f"stop:{blocker['code']}")
    for subject in iter_subjects(plan):
        for finding in subject["findings"]:
            level = "acknowledge" if finding["acknowledge"] else finding["level"]
            code = f"{level}:{finding['code']}"
            yield OutputLine(f"{code}  {finding['message']}", None if level == "info" else code)
        for gate in subject.get("gates", ()):
            if gate["standing"] != "ok":
                pod = subject.get("pod") or "the first member"
                yield OutputLine(f"{gate['standing']}:{gate['name']}  {pod}: {gate['evidence']}")
