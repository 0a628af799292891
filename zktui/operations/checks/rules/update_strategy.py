"""Chapter 8, continued: how the members' pods are replaced, by whatever makes them.

Sources: apps/v1 StatefulSet (a rolling update asks no budget; ordinals from the highest down) and Deployment (strategy
RollingUpdate makes the new pod before the old one has ended, Recreate after).
"""

from __future__ import annotations

from collections.abc import Iterator

from zktui.core import command_hints
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Document, get_bool, get_int, get_text
from zktui.core.zookeeper.types import Ensemble, ServerMode, parse_ordinal
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import Chapter, Check, Evidence, Result
from zktui.operations.checks.rules.fixes import crews_of, mending, operated, owners_of, patch, patched, pods_of

ROLLED = ("StatefulSet", "Deployment")


def update(inventory: Inventory) -> Check:
    """Are all members of the newest template, and is none held back?"""
    crews = crews_of(inventory, *ROLLED)

    def seen() -> Iterator[Evidence]:
        for crew in crews:
            found = inventory.document_of(crew)
            if found.value is None:
                yield Evidence("", Result.UNKNOWN, found.why)
            elif crew.controller is None:
                yield _held(crew, found.value, several=len(crews) > 1)
                if crew.statefulset.replicas and not pods_of(inventory, crew):
                    yield Evidence(
                        "", Result.UNKNOWN, f"{crew.owner_names[0]} has no pods whose revision could be checked"
                    )
                yield from (
                    _revision(pod, get_text(found.value, "status", "updateRevision"))
                    for pod in pods_of(inventory, crew)
                )
            else:
                yield _deployed(crew, found.value)

    name, namespace = inventory.ensemble.name, inventory.ensemble.namespace
    how = ""
    if inventory.ensemble.is_statefulset and not operated(inventory):
        onward, back = (
            command_hints.format_zktui("rollout", verb, name, namespace=namespace) for verb in ("resume", "undo")
        )
        how = f" Go on with: {onward}; or back with: {back}"
    return Check(
        "process.update",
        Chapter.PROCESS,
        "Every member runs the newest template",
        tuple(seen()),
        "A member that is recreated, by a drain for instance, comes back with the newest template: a maintenance "
        f"upgrades it.{how}",
        by_hand="kubectl rollout status sts/zk; kubectl rollout history sts/zk",
        inapplicable="" if crews else f"Kubernetes keeps no revisions of {owners_of(inventory.ensemble.parts)}",
    )


def _held(crew: Ensemble, statefulset: Document, *, several: bool) -> Evidence:
    partition = get_int(statefulset, "spec", "updateStrategy", "rollingUpdate", "partition") or 0
    first = get_int(statefulset, "spec", "ordinals", "start") or 0
    which = f"{crew.owner_names[0]}: " if several else ""
    held = f"updates are held below ordinal {first + partition}" if partition else "no update is held"
    return Evidence("", Result.WARN if partition else Result.PASS, f"{which}{held}")


def _revision(pod: Pod, newest: str) -> Evidence:
    if not newest or not pod.revision:
        return Evidence(pod.name, Result.UNKNOWN, "its revision is not known")
    if pod.revision == newest:
        return Evidence(pod.name, Result.PASS, f"newest template ({newest})")
    return Evidence(pod.name, Result.WARN, f"old template ({pod.revision}, newest {newest})")


def _deployed(crew: Ensemble, deployment: Document) -> Evidence:
    """Its controller counts the pods that have its newest template."""
    who, wanted = crew.owner_names[0], get_int(deployment, "spec", "replicas")
    wanted = 1 if wanted is None else wanted
    updated = get_int(deployment, "status", "updatedReplicas") or 0
    seen = get_int(deployment, "status", "observedGeneration") or 0
    if get_bool(deployment, "spec", "paused"):
        return Evidence("", Result.WARN, f"{who} is paused: a change of it waits")
    if seen < (get_int(deployment, "metadata", "generation") or 0):
        return Evidence("", Result.WARN, f"{who} was changed just now")
    return Evidence(
        "", Result.PASS if updated >= wanted else Result.WARN, f"{who}: {updated} of {wanted} of its newest"
    )


def strategy(inventory: Inventory) -> Check:
    """What an update would do to the leader and to quorum."""
    crews = crews_of(inventory, *ROLLED)
    beside = [crew for crew in crews if _starts_beside(crew, inventory.document_of(crew).value)]

    def seen() -> Iterator[Evidence]:
        for crew in crews:
            found = inventory.document_of(crew)
            if found.value is None:
                yield Evidence("", Result.UNKNOWN, found.why)
            elif crew.controller is not None:
                yield _by_deployment(crew, found.value)
            else:
                yield from _by_set(inventory, crew, found.value)
        if len(crews) > 1 and not operated(inventory):
            words = "know nothing of each other: changed together, each stops a member"
            yield Evidence("", Result.WARN, f"{owners_of(crews)} {words}")

    recreate = {"spec": {"strategy": {"type": "Recreate", "rollingUpdate": None}}}
    by_zktui = " Leave maxUnavailable at 1; an update by zktui lets each member go only while the others are a quorum."
    return Check(
        "process.strategy",
        Chapter.PROCESS,
        "An update stops one member at a time",
        tuple(seen()),
        "A rolling update asks no budget and knows no quorum."
        + by_zktui * inventory.ensemble.is_statefulset
        + " Change one of them, wait until its members serve, then the next." * (len(crews) > 1)
        + mending(inventory, "update") * operated(inventory),
        patch=tuple(
            patch(crew.namespace, "deployment", crew.owner_names[0].partition("/")[2], recreate)
            for crew in beside
            if crew in patched(inventory)
        ),
        by_hand="kubectl get sts zk -o yaml",
        inapplicable=""
        if crews
        else f"whatever made {owners_of(inventory.ensemble.parts)} decides who is replaced when",
    )


def _starts_beside(crew: Ensemble, deployment: Document | None) -> bool:
    if crew.controller is None or deployment is None or get_text(deployment, "spec", "strategy", "type") == "Recreate":
        return False
    return get_text(deployment, "spec", "strategy", "rollingUpdate", "maxSurge") not in ("0", "0%")


def _by_deployment(crew: Ensemble, deployment: Document) -> Evidence:
    who = crew.owner_names[0]
    if _starts_beside(crew, deployment):
        words = f"{who} starts a new server before the old one has ended (RollingUpdate): two of one id meanwhile"
        return Evidence("", Result.WARN, words)
    return Evidence("", Result.PASS, f"{who} ends the old server before it starts the new one")


def _by_set(inventory: Inventory, crew: Ensemble, statefulset: Document) -> Iterator[Evidence]:
    which = f"{crew.owner_names[0]}: " if inventory.ensemble.owner_groups else ""
    kind = get_text(statefulset, "spec", "updateStrategy", "type") or "RollingUpdate"
    if kind == "OnDelete":
        by_zktui = "; zktui's update takes the leader last" * inventory.ensemble.is_statefulset
        yield Evidence("", Result.PASS, f"{which}OnDelete: nothing goes by itself{by_zktui}")
        return
    away = get_text(statefulset, "spec", "updateStrategy", "rollingUpdate", "maxUnavailable")
    if away not in ("", "1"):
        words = f"{which}RollingUpdate with maxUnavailable {away}: several members go at once"
        yield Evidence("", Result.FAIL, words)
    if get_text(statefulset, "spec", "podManagementPolicy") == "Parallel":
        words = f"{which}RollingUpdate under Parallel: every old pod that is not Ready goes at once"
        by_zktui = ", unless it is held: zktui lets them go one by one" * inventory.ensemble.is_statefulset
        yield Evidence("", Result.PASS, f"{words}{by_zktui}")
    mine = [m for m in inventory.members if crew.owns(m.pod)]
    leader = next((m for m in mine if m.report.mode is ServerMode.LEADER), None)
    alone = next((m for m in mine if m.report.mode is ServerMode.STANDALONE), None)
    if leader is None and alone is not None:
        yield Evidence(alone.pod.name, Result.WARN, "it runs standalone: an update is an outage until it is back")
    elif leader is None and not any(m.report.mode is ServerMode.LEADER for m in inventory.members):
        yield Evidence("", Result.UNKNOWN, "no member leads")
    elif leader is not None:
        last = parse_ordinal(leader.pod.name) == min(parse_ordinal(m.pod.name) for m in mine)
        words = "goes last" if last else "does not go last: an election more for each later leader"
        yield Evidence(leader.pod.name, Result.PASS, f"leads now; from the highest ordinal down, it {words}")
