"""Inspect a member's container with four execs.

Three follow each other, because each finds the paths for the next: the processes, the configuration, the data. The
fourth runs what can hang, which is DNS lookups and election paths, so that it takes no other results with it.
"""

import asyncio
from collections.abc import Mapping, Sequence

from zktui.core.discovery.data_volumes import parse_data_dirs, resolve_data_dirs
from zktui.core.health.join_paths import JoinTrial
from zktui.core.interfaces import Clock, ExecResult, PodExecutor
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Unstructured, get_objects, get_text
from zktui.core.zookeeper.config_file import PRINT_CONFIG_SCRIPT
from zktui.core.zookeeper.peer_paths import PathResults, PathStatus, PathTrial, iter_paths, list_up_voters
from zktui.core.zookeeper.processes import PROCESSES_COMMAND
from zktui.core.zookeeper.types import DataDirs, Ensemble, EnsembleConfig, Member
from zktui.operations.checks.inventory import cgroup
from zktui.operations.checks.inventory.hbase import HBASE_SITE_FILE, PRINT_SITE_SCRIPT, to_zoo_cfg
from zktui.operations.checks.inventory.log_discovery import (
    build_class_path_commands,
    build_log_config_commands,
    with_class_path_config,
)
from zktui.operations.checks.inventory.member_paths import MemberPaths, find_member_paths
from zktui.operations.checks.inventory.model import CommandResults, ContainerInspection, Lookup, to_lookup
from zktui.operations.checks.inventory.probes import build_print_command, list_script_paths
from zktui.operations.checks.inventory.run_as_user import find_server_process
from zktui.readers.containers.cgroup import READ_COMMAND
from zktui.readers.containers.exec_batch import BatchingExecutor
from zktui.readers.containers.peer_connections import try_paths
from zktui.readers.containers.storage import read_storage
from zktui.util.structs import replace

READ_TIMEOUT = 8.0
TRIAL_TIMEOUT = 12.0

Commands = Mapping[str, tuple[str, ...]]
"""Commands by name."""


class ContainerInspector:
    """Inspects the containers of one ensemble."""

    def __init__(self, ensemble: Ensemble, executor: PodExecutor, clock: Clock) -> None:
        self._ensemble = ensemble
        self._clock = clock
        self._trials = BatchingExecutor(executor)
        self.reads = BatchingExecutor(executor)
        """A reader that starts together with `inspect`, and has at most three rounds, adds no exec through this."""

    async def inspect(self, pod: Pod, document: Unstructured, conf: str, hosts: Sequence[str]) -> ContainerInspection:
        """Inspect one container. `conf` is its server's reply to that word, and `hosts` are the names to resolve."""
        name = self._ensemble.get_owner_group(pod).container
        containers = {get_text(c, "name"): c for c in get_objects(document, "spec", "containers")}
        spec = containers.get(name, {})
        inspection, trials = await asyncio.gather(
            self._read(pod, spec, conf), self._run(self._trials, pod, _build_lookup_commands(hosts), TRIAL_TIMEOUT)
        )

        return replace(inspection, commands={**inspection.commands, **trials})

    async def try_paths(
        self, members: Sequence[Member], config: EnsembleConfig | None, *, among_serving: bool
    ) -> PathResults:
        """Try the election paths together with `inspect`. A path without a result is left to an exec of its own."""
        if config is None:
            return {}
        pods = [member.pod for member in members]
        voters = list_up_voters(members, config) if among_serving else []
        trial = PathTrial(iter_paths(voters, config), pods, moving_nodes=())
        join_trial = JoinTrial(members, config)
        replies = await asyncio.gather(*(self._try_paths_from(pod, trial, join_trial) for pod in pods))
        outcomes = {attempt: outcome for reply in replies for attempt, outcome in reply.items()}

        join_outcomes = {attempt: outcomes[attempt] for pod in pods for attempt in join_trial.list_attempts(pod)}
        return {
            path: replace(result, at=self._clock.now())
            for path, result in (join_outcomes | trial.judge(outcomes)).items()
            if result.status is not PathStatus.UNVERIFIED
        }

    async def _try_paths_from(self, pod: Pod, trial: PathTrial, join_trial: JoinTrial) -> PathResults:
        outgoing = [*trial.list_attempts(pod), *join_trial.list_attempts(pod)]
        return await try_paths(self._trials, pod.key, self._ensemble.get_owner_group(pod).container, outgoing)

    async def _read(self, pod: Pod, container: Unstructured, conf: str) -> ContainerInspection:
        group = self._ensemble.get_owner_group(pod)
        results = await self._run(self.reads, pod, _build_initial_commands(container))
        processes = ContainerInspection(results).get_output("processes").value or ""

        paths = find_member_paths(group, conf, processes)
        if ContainerInspection(results).find_unanswered("processes"):
            paths = MemberPaths()  # The spec's paths may not be the server's, and a wrong file proves nothing.
        config_results = await self._run(self.reads, pod, _build_config_commands(ContainerInspection(results, paths)))
        results = {**results, **_convert_hbase_config(config_results, paths)}

        config = ContainerInspection(results).get_output("config")
        if not config.unanswered:
            paths = find_member_paths(group, conf, processes, config.value or "")
        else:
            reported = parse_data_dirs(conf)
            paths = replace(paths, data_dir=reported.data, data_log_dir=reported.log, dynamic_config_file="")

        dirs = resolve_data_dirs(pod, group.container, DataDirs(paths.data_dir, paths.data_log_dir))
        files, class_path, storage = await asyncio.gather(
            self._run(self.reads, pod, _build_file_commands(paths)),
            self._run(self.reads, pod, build_class_path_commands(ContainerInspection(results, paths))),
            read_storage(executor=self.reads, pod=pod, container=group.container, dirs=dirs, now=self._clock.now()),
        )
        return with_class_path_config(ContainerInspection({**results, **files}, paths, storage), class_path)

    async def _run(
        self, executor: PodExecutor, pod: Pod, commands: Commands, timeout: float = READ_TIMEOUT
    ) -> CommandResults:
        container = self._ensemble.get_owner_group(pod).container
        runs = (executor.run(pod.key, container, command, timeout=timeout) for command in commands.values())
        replies = await asyncio.gather(*runs)
        return {name: to_lookup(reply, "exec") for name, reply in zip(commands, replies, strict=True)}


def _build_initial_commands(container: Unstructured) -> Commands:
    fields = ("startupProbe", "readinessProbe", "livenessProbe")
    scripts = {path for field in fields for path in list_script_paths(container, field)}
    return {
        "hostname": ("hostname",),
        "id": ("id",),
        cgroup.FIRST_READING: READ_COMMAND,
        "processes": PROCESSES_COMMAND,
        **{f"probe {path}": build_print_command(path) for path in sorted(scripts)},
    }


def _build_config_commands(initial: ContainerInspection) -> Commands:
    paths = initial.paths
    commands = build_log_config_commands(paths)
    if (server := find_server_process(initial)) is not None:
        commands["server"] = ("cat", f"/proc/{server.pid}/status")
    if paths.config_file:
        script = PRINT_SITE_SCRIPT if paths.config_file.endswith(HBASE_SITE_FILE) else PRINT_CONFIG_SCRIPT
        commands["config"] = ("sh", "-c", script, "zktui", paths.config_file)
        if paths.security_file:
            commands["security"] = ("cat", paths.security_file)
    return commands


def _convert_hbase_config(results: CommandResults, paths: MemberPaths) -> CommandResults:
    """Return the results with hbase-site.xml, if that was read, translated to zoo.cfg syntax."""
    site = results.get("config", Lookup[ExecResult]()).value
    if site is None or site.exit_code != 0 or not paths.config_file.endswith(HBASE_SITE_FILE):
        return results
    return {**results, "config": Lookup(replace(site, stdout=to_zoo_cfg(site.stdout)), reason="")}


def _build_file_commands(paths: MemberPaths) -> Commands:
    commands: dict[str, tuple[str, ...]] = {cgroup.SECOND_READING: READ_COMMAND}
    if paths.dynamic_config_file:
        commands["dynamic"] = ("cat", paths.dynamic_config_file)
    if paths.data_dir:
        commands["myid"] = ("cat", f"{paths.data_dir}/myid")
        commands["data-folder"] = ("ls", "-ld", paths.data_dir)
        commands["data-owner"] = ("ls", "-ldn", paths.data_dir)
        commands["snapshots"] = ("ls", "-l", f"{paths.data_dir}/version-2")
    if paths.data_log_dir and paths.data_log_dir != paths.data_dir:
        commands["transactions"] = ("ls", "-l", f"{paths.data_log_dir}/version-2")
    return commands


def _build_lookup_commands(hosts: Sequence[str]) -> Commands:
    """Return commands that resolve names, as the server would without its DNS cache."""
    return {"fqdn": ("hostname", "-f"), **{f"resolve {host}": ("getent", "hosts", host) for host in hosts}}
