"""Formats a maintenance plan for `zktui maintain`."""

from __future__ import annotations

from zktui.cli.handlers.document import format_document
from zktui.cli.handlers.plan_json import plan_to_json as build_plan_document
from zktui.maintenance.model.run import Plan
from zktui.maintenance.planner.document import overview

__all__ = ["build_plan_document", "format_plan"]


def format_plan(plan: Plan, *, explain: bool = False) -> str:
    """Format the plan, starting with its verdict."""
    return format_document(overview.build_plan_document(plan, explain=explain))
