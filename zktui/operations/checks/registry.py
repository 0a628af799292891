"""All rules, in the order of the chapters."""

from __future__ import annotations

from collections.abc import Collection

from msgspec.structs import replace

from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import Chapter, Check, Evidence, Report, Result, Rule, Skipped, next_step
from zktui.operations.checks.rules.configuration import configuration
from zktui.operations.checks.rules.deploy import deployed
from zktui.operations.checks.rules.discovery import discovery
from zktui.operations.checks.rules.fixes import still_needed
from zktui.operations.checks.rules.identity import identity
from zktui.operations.checks.rules.logging import logging
from zktui.operations.checks.rules.maintenance import maintenance
from zktui.operations.checks.rules.node_failure import nodes
from zktui.operations.checks.rules.process import process
from zktui.operations.checks.rules.process_failure import process_failure
from zktui.operations.checks.rules.sanity import not_played, sanity
from zktui.operations.checks.rules.storage import storage
from zktui.operations.checks.tutorial_commands import typed

RULES: tuple[Rule, ...] = (
    deployed,
    identity,
    discovery,
    sanity,
    storage,
    configuration,
    logging,
    process,
    process_failure,
    nodes,
    maintenance,
)


def judge(inventory: Inventory, chapters: Collection[Chapter] = ()) -> Report:
    """Every check of these chapters (of all when none is named), in their order. Pure."""
    found: list[Check] = [check for rule in RULES for check in rule(inventory)]
    if inventory.pods_unread:
        # To the rules an ensemble whose pods can't be listed looks like one that has none.
        why = Evidence("", Result.UNKNOWN, f"which members there are: {inventory.pods_unread}")
        found = [replace(check, evidence=(why,), advice="", patch=(), inapplicable="") for check in found]
    found.sort(key=lambda check: check.chapter)
    named = [check for check in found if not chapters or check.chapter in chapters]
    wanted = tuple(_told(check, inventory) for check in named if not check.inapplicable)
    left = [
        Skipped(c.code, c.chapter, c.title, f"does not apply: {c.inapplicable}", applies=False)
        for c in named
        if c.inapplicable
    ]
    left += [item for item in not_played(inventory) if not chapters or item.chapter in chapters]
    return Report(inventory.ensemble.namespace, inventory.ensemble.name, wanted, tuple(left))


def _told(check: Check, inventory: Inventory) -> Check:
    """With lines for this ensemble, whatever makes its pods."""
    lines = still_needed(inventory, check)
    paced = " Each line replaces members: give the next when those serve again." if next_step(lines) != lines else ""
    return replace(check, patch=lines, advice=check.advice + paced, by_hand=typed(check.by_hand, inventory))
