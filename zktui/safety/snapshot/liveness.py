"""The warnings about liveness probes that make the kubelet restart a healthy server."""

import asyncio
from collections.abc import Iterable, Sequence

from zktui.core.inspection.netty import PRINT_SETTINGS_COMMAND, uses_netty
from zktui.core.inspection.probes import ProbeBehavior, ProbeTarget, classify_command, list_scripts
from zktui.core.interfaces import FourLetterClient, PodExecutor, Success
from zktui.core.kube.objects import Pod, PodSpec
from zktui.core.zookeeper.processes import PROCESSES_COMMAND
from zktui.core.zookeeper.types import Ensemble
from zktui.readers.containers.probe_scripts import search_script
from zktui.safety.model.acknowledgment import require_acknowledgment
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.options import StopOptions
from zktui.safety.snapshot.cluster_snapshot import gather_by_key
from zktui.safety.snapshot.keystore import EXEC_TIMEOUT
from zktui.util.structs import replace

COUNTS_FOLLOWERS_CODE = "liveness-counts-followers"
NEEDS_QUORUM_CODE = "liveness-needs-quorum"
LOSES_REPLY_CODE = "liveness-loses-reply"
LIVENESS_CODES = (COUNTS_FOLLOWERS_CODE, NEEDS_QUORUM_CODE, LOSES_REPLY_CODE)
CHANGED_PROBE_NOTE = "This rollout changes the probe, but each member keeps the old one until its pod is replaced"


async def check_liveness(
    executor: PodExecutor | None, ensemble: Ensemble, pods: Sequence[Pod], four_letter: FourLetterClient | None = None
) -> list[Finding]:
    """Return the worst fault of each running pod's probe, without duplicates. This takes two rounds of commands."""
    servers = (_Server(executor, four_letter, ensemble, pod) for pod in pods)
    probes = await asyncio.gather(*(server.read_probe() for server in servers))
    warnings = (_find_warning(ensemble, probe, "the liveness probe") for probe in probes)
    return _keep_first_of_each_code(filter(None, warnings))


async def check_liveness_change(
    executor: PodExecutor | None,
    ensemble: Ensemble,
    *,
    unchanged: Sequence[Pod],
    changed: Sequence[Pod],
    new_command: Sequence[str],
    four_letter: FourLetterClient,
) -> list[Finding]:
    """Return the warnings for a rollout that gives the `changed` pods another probe.

    Their scripts say nothing about the new probe, because the new pods can have another image or other volumes.
    """
    lasting, ending = await asyncio.gather(
        check_liveness(executor, ensemble, unchanged, four_letter),
        check_liveness(executor, ensemble, changed, four_letter),
    )
    new_probe = classify_command(new_command, {})
    if changed:
        new_probe = await _Server(executor, four_letter, ensemble, changed[0]).excuse_echo(new_probe)
    if new := _find_warning(ensemble, new_probe, "the new liveness probe"):
        lasting.append(new)

    note = CHANGED_PROBE_NOTE
    if list_scripts(new_command):
        note += ". The new probe's script was not checked"
    ending = [replace(warning, text=f"{warning.text}. {note}", remedy="") for warning in ending]
    return _keep_first_of_each_code(lasting + ending)


def guard_hold(finding: Finding, options: StopOptions) -> Finding:
    """Require that a probe which counts followers is acknowledged if the run holds a node, and thus a member."""
    if finding.code == COUNTS_FOLLOWERS_CODE and options.holds_node:
        return require_acknowledgment(finding, options.acknowledged)
    return finding


def find_liveness_command(spec: PodSpec, container: str) -> tuple[str, ...] | None:
    """Return the command, which is empty without an exec probe, or None if there is no such container."""
    return next((item.liveness_command for item in (*spec.containers, *spec.sidecars) if item.name == container), None)


def _keep_first_of_each_code(warnings: Iterable[Finding]) -> list[Finding]:
    by_code: dict[str, Finding] = {}
    for warning in warnings:
        by_code.setdefault(warning.code, warning)
    return list(by_code.values())


class _Server:
    """Reads what the rating of one member's probe depends on."""

    def __init__(
        self, executor: PodExecutor | None, four_letter: FourLetterClient | None, ensemble: Ensemble, pod: Pod
    ) -> None:
        self._executor = executor
        self._four_letter = four_letter
        self._ensemble = ensemble
        self._pod = pod
        self._container = pod.spec.get_container(ensemble.get_owner_group(pod).container)

    async def read_probe(self) -> ProbeBehavior:
        command = self._container.liveness_command
        return await self.excuse_echo(classify_command(command, await self._search_scripts(command)))

    async def _search_scripts(self, command: Sequence[str]) -> dict[str, str]:
        if self._executor is None:
            return {}
        searches = {
            path: search_script(self._executor, self._pod.key, self._container.name, path)
            for path in list_scripts(command)
        }
        replies = await gather_by_key(searches)
        return {path: reply.value for path, reply in replies.items() if isinstance(reply, Success)}

    async def excuse_echo(self, probe: ProbeBehavior) -> ProbeBehavior:
        """Return the probe without `uses_echo` if the server uses Netty, with which no reply is lost."""
        if not probe.uses_echo:
            return probe
        processes, zoo_cfg, conf = await asyncio.gather(
            self._run(PROCESSES_COMMAND), self._run(PRINT_SETTINGS_COMMAND), self._read_conf()
        )
        if uses_netty(self._container, processes=processes, zoo_cfg=zoo_cfg, conf=conf):
            return replace(probe, uses_echo=False)
        return probe

    async def _read_conf(self) -> str | None:
        if self._four_letter is None:
            return None
        reply = await self._four_letter.send_command(self._ensemble, self._pod, "conf")
        return reply.value if isinstance(reply, Success) else None

    async def _run(self, command: Sequence[str]) -> str | None:
        if self._executor is None:
            return None
        reply = await self._executor.run(self._pod.key, self._container.name, command, timeout=EXEC_TIMEOUT)
        if isinstance(reply, Success) and reply.value.exit_code == 0:
            return reply.value.stdout
        return None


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
