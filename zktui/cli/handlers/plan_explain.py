"""Formats the details that `--explain` adds to a plan."""

from __future__ import annotations

from zktui.cli.handlers.document import format_document
from zktui.maintenance.model.run import Plan
from zktui.maintenance.planner.document.details import build_details


def format_explanation(plan: Plan) -> str:
    return format_document(build_details(plan))
