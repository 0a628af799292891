"""The warnings about liveness probes that make the kubelet restart a healthy server."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence

from zktui.core.inspection.probes import (
    ProbeBehavior,
    ProbeTarget,
    build_search_command,
    classify_command,
    list_scripts,
)
from zktui.core.interfaces import PodExecutor, Success
from zktui.core.kube.objects import Pod, PodSpec
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.plan import Finding, FindingLevel
from zktui.maintenance.snapshot.cluster_snapshot import gather_by_key
from zktui.maintenance.snapshot.keystore import EXEC_TIMEOUT
from zktui.util.structs import replace

COUNTS_FOLLOWERS_CODE = "liveness-counts-followers"
NEEDS_QUORUM_CODE = "liveness-needs-quorum"
LOSES_REPLY_CODE = "liveness-loses-reply"
LIVENESS_CODES = (COUNTS_FOLLOWERS_CODE, NEEDS_QUORUM_CODE, LOSES_REPLY_CODE)
CHANGED_PROBE_NOTE = "This rollout changes the probe, but each member keeps the old one until its pod is replaced"


async def check_liveness(executor: PodExecutor | None, ensemble: Ensemble, pods: Sequence[Pod]) -> list[Finding]:
    """Return the worst fault of each running pod's probe, without duplicates. This takes one round of commands."""
    probes = await asyncio.gather(*(_read_probe(executor, ensemble, pod) for pod in pods))
    warnings = (_find_warning(ensemble, probe, "the liveness probe") for probe in probes)
    return _keep_first_of_each_code(filter(None, warnings))


async def check_liveness_change(
    executor: PodExecutor | None,
    ensemble: Ensemble,
    *,
    unchanged: Sequence[Pod],
    changed: Sequence[Pod],
    new_command: Sequence[str],
) -> list[Finding]:
    """Return the warnings for a rollout that gives the `changed` pods another probe.

    Their scripts say nothing about the new probe, because the new pods can have another image or other volumes.
    """
    lasting, ending = await asyncio.gather(
        check_liveness(executor, ensemble, unchanged), check_liveness(executor, ensemble, changed)
    )
    if new := _find_warning(ensemble, classify_command(new_command, {}), "the new liveness probe"):
        lasting.append(new)

    note = CHANGED_PROBE_NOTE
    if list_scripts(new_command):
        note += ". The new probe's script was not checked"
    ending = [replace(warning, text=f"{warning.text}. {note}", remedy="") for warning in ending]
    return _keep_first_of_each_code(lasting + ending)


def find_liveness_command(spec: PodSpec, container: str) -> tuple[str, ...] | None:
    """Return the command, which is empty without an exec probe, or None if there is no such container."""
    return next((item.liveness_command for item in (*spec.containers, *spec.sidecars) if item.name == container), None)


def _keep_first_of_each_code(warnings: Iterable[Finding]) -> list[Finding]:
    by_code: dict[str, Finding] = {}
    for warning in warnings:
        by_code.setdefault(warning.code, warning)
    return list(by_code.values())


async def _read_probe(executor: PodExecutor | None, ensemble: Ensemble, pod: Pod) -> ProbeBehavior:
    container = ensemble.get_owner_group(pod).container
    command = find_liveness_command(pod.spec, container) or ()
    if executor is None:
        return classify_command(command, {})

    searches = {
        path: executor.run(pod.key, container, build_search_command(path), timeout=EXEC_TIMEOUT)
        for path in list_scripts(command)
    }
    scripts: dict[str, str] = {}
    for path, reply in (await gather_by_key(searches)).items():
        if isinstance(reply, Success) and reply.value.exit_code == 0:
            scripts[path] = reply.value.stdout
    return classify_command(command, scripts)


def _find_warning(ensemble: Ensemble, probe: ProbeBehavior, label: str) -> Finding | None:
    subject = f"{ensemble.namespace}/{ensemble.name}: {label}"
    remedy = "Make it accept any reply to ruok or srvr"
    if probe.uses_echo:
        remedy += ", and use printf instead of echo"

    if probe.counts_followers:
        text = f"{subject} counts followers, so the kubelet can kill the leader while one is away"
        return Finding(FindingLevel.WARN, text, remedy, COUNTS_FOLLOWERS_CODE)
    if probe.target is ProbeTarget.SERVING:
        text = f"{subject} needs quorum, so the kubelet can kill healthy members during a long election"
        return Finding(FindingLevel.WARN, text, remedy, NEEDS_QUORUM_CODE)
    if probe.uses_echo:
        text = (
            f"{subject} pipes echo to nc, which can lose the reply under load. "
            "The kubelet can then kill a healthy member while another is away"
        )
        return Finding(FindingLevel.WARN, text, "Use printf instead of echo", LOSES_REPLY_CODE)
    return None
