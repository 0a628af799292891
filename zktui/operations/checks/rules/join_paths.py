"""Checks the paths of the members that are looking for a leader. The shared diagnosis decides which failure counts."""

from collections.abc import Iterator

from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.peer_faults import could_join, explain_peer_fault
from zktui.core.health.investigation import Investigation
from zktui.core.health.join_paths import JoinTrial
from zktui.core.health.model import Health
from zktui.core.zookeeper.peer_paths import PathKind, list_failures
from zktui.core.zookeeper.responses import is_looking
from zktui.core.zookeeper.types import Member
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.inventory.peer_dns import find_service
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckResult
from zktui.util.structs import replace


def check_join_paths(inventory: Inventory) -> Iterator[Check]:
    """Yield nothing unless a member is looking although enough voters respond."""
    config = inventory.config.value
    facts = Facts.from_members(inventory.ensemble, inventory.members, config, now=0.0, timestamp=inventory.timestamp)
    looking = [member for member in facts.members if is_looking(member) and could_join(member, facts)]
    if config is None or not looking:
        return

    trial = JoinTrial(facts.members, config)
    links = trial.judge(inventory.paths)
    if inventory.services.value is not None:
        links += trial.judge_services({name: find_service(inventory, name) for name in trial.service_names})
    facts = replace(facts, health=Health(investigation=Investigation(broken_links=tuple(links))))

    evidence: list[CheckEvidence] = []
    steps: list[str] = []
    for member in looking:
        cause = explain_peer_fault(member, facts)
        if cause is not None:
            evidence.append(CheckEvidence(member.pod.name, CheckResult.FAIL, cause.text))
            steps += filter(None, [cause.next_step])
        elif _has_open_paths(inventory, trial, member):
            evidence.append(CheckEvidence(member.pod.name, CheckResult.PASS, "resolves and reaches its peers"))

    yield Check(
        code="discovery.paths",
        chapter=Chapter.DISCOVERY,
        title="Paths of members without a leader",
        evidence=tuple(evidence),
        advice=f"Next: {' '.join(dict.fromkeys(steps))}" if steps else "",
        unmeasured_reason=None if evidence else "the test was not possible, or proved nothing",
    )


def _has_open_paths(inventory: Inventory, trial: JoinTrial, member: Member) -> bool:
    tried = [attempt for attempt in trial.list_attempts(member.pod) if attempt in inventory.paths]
    has_connected = any(attempt.kind is not PathKind.NAME for attempt in tried)
    return has_connected and not list_failures(tried, inventory.paths)
