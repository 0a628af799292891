"""Formats a maintenance plan for `zktui maintain`."""

from __future__ import annotations

from zktui.cli.handlers.document import format_document
from zktui.maintenance.model.run import Plan
from zktui.maintenance.planner.document.overview import build_plan_document


def format_plan(plan: Plan, *, explain: bool = False) -> str:
    """Format the plan, starting with its verdict."""
    return format_document(build_plan_document(plan, explain=explain))
