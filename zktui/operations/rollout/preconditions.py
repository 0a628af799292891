"""The obstacles that prevent a change of the workload from starting."""

from collections.abc import Callable, Iterable, Iterator

from msgspec import Struct

from zktui.core.advice import command_hints
from zktui.core.diagnosis.rules.splits import can_advise_resuming
from zktui.core.diagnosis.voter_list import describe_removal, find_leftover_voters
from zktui.core.interfaces import NoResponse, Rejection, failure_reason
from zktui.core.zookeeper.quorum import QuorumHealth, is_indispensable
from zktui.operations.rollout.snapshot import RolloutClients, RolloutSnapshot, read_stable_snapshot
from zktui.operations.summary import Obstacle, ObstacleCode
from zktui.safety.gates.foreign_disruptions import find_foreign_disruptions
from zktui.safety.gates.splits import find_final_stop, find_two_leaders_stop
from zktui.safety.lease.lock import wait_until_free
from zktui.safety.model.errors import LeaseDeniedError, RunStartError
from zktui.safety.model.finding import Finding
from zktui.util.text import format_count

SNAPSHOT_MAX_AGE = 10.0
"""Seconds after which the snapshot is read again, if waiting for the Lease took that long."""


class Waivers(Struct, frozen=True):
    """The exceptions to the default gates that the user has granted a rollout."""

    spare: int | None = None
    """The value of --spare (see `Options.spare`)."""
    acknowledged: frozenset[str] = frozenset()
    """The codes of the stops that were acknowledged."""
    overridden: tuple[Obstacle, ...] = ()
    """The obstacles that the review showed, and that the user overrode by typing the StatefulSet's name."""
    unattended: bool = False
    """Whether --yes stood in for a confirmation that could not have been typed."""

    def to_flags(self, name: str) -> tuple[str, ...]:
        """Return the flags that grant these exceptions to another command for the StatefulSet of this name."""
        flags: list[str] = []
        if self.overridden:
            flags += ["--override", name]
        if self.spare is not None:
            flags += ["--spare", str(self.spare)]
        for code in sorted(self.acknowledged):
            flags += ["--acknowledge", code]
        if self.unattended:
            flags.append("--yes")
        return tuple(flags)


NO_WAIVERS = Waivers()


def format_rollout_command(verb: str, name: str, namespace: str, waivers: Waivers = NO_WAIVERS) -> str:
    return command_hints.format_zktui("rollout", verb, name, *waivers.to_flags(name), namespace=namespace)


def list_resume_obstacles(snapshot: RolloutSnapshot | None) -> tuple[Obstacle, ...]:
    """Return the obstacles that a resume or an undo would have to override in this state."""
    if snapshot is None or snapshot.failed:
        return ()
    return tuple(_iter_ensemble_obstacles(snapshot, allow_open_update=True))


def format_resume_command(snapshot: RolloutSnapshot) -> str:
    """Return the command that resumes the rollout, with --override if it would be refused without."""
    waivers = Waivers(overridden=list_resume_obstacles(snapshot))
    return format_rollout_command("resume", snapshot.ensemble.name, snapshot.ensemble.namespace, waivers)


def is_resumable(snapshot: RolloutSnapshot) -> bool:
    """Return whether a resume may be advised. One that a split rules out may not."""
    return can_advise_resuming(snapshot.ensemble, snapshot.members, snapshot.config)


def find_split_obstacle(findings: Iterable[Finding]) -> Obstacle | None:
    """Return the split among a review's findings, as the obstacle that takes the place of all others."""
    stop = find_final_stop(findings)
    return None if stop is None else _build_split_obstacle(stop)


def _build_split_obstacle(stop: Finding) -> Obstacle:
    hint = stop.remedy.removesuffix(stop.command).rstrip()
    return Obstacle(ObstacleCode.SPLIT, stop.text, hint, command=stop.command or None)


def obstacle_from_reply(reply: Rejection | NoResponse, subject: str) -> Obstacle:
    """Return the obstacle for a failed read of `subject`."""
    if isinstance(reply, Rejection) and reply.is_not_found:
        return Obstacle(ObstacleCode.MISSING, f"Cannot find {subject}", "Check the name and --namespace.")
    if isinstance(reply, Rejection) and reply.is_forbidden:
        return Obstacle(ObstacleCode.FORBIDDEN, reply.message)
    return Obstacle(ObstacleCode.READ_FAILED, f"Cannot read {subject}: {failure_reason(reply)}")


async def find_obstacles(
    snapshot: RolloutSnapshot,
    clients: RolloutClients,
    on_progress: Callable[[str], object] = lambda _: None,
    *,
    allow_open_update: bool = False,
) -> tuple[Obstacle, ...]:
    """Return the obstacles to restarting the ensemble's members one by one. A healthy ensemble has none.

    Set `allow_open_update` for a change that finishes an update (undo, resume). If another run holds the Lease, that is
    the only obstacle returned. `on_progress` receives the reason for any wait on the Lease.
    """
    if snapshot.failed:  # Without the pods no stop can be checked, so this cannot be overridden.
        return (Obstacle(ObstacleCode.READ_FAILED, snapshot.error),)

    try:
        await wait_until_free(
            clients.cluster,
            clients.clock,
            snapshot.ensemble.namespace,
            on_progress=on_progress,
            observations=clients.lease_observations,
        )
    except RunStartError as error:
        code = ObstacleCode.FORBIDDEN if isinstance(error, LeaseDeniedError) else ObstacleCode.MAINTENANCE
        return (Obstacle(code, error.message.rstrip("."), error.hint),)

    if clients.clock.now() - snapshot.at > SNAPSHOT_MAX_AGE:
        snapshot = await read_stable_snapshot(snapshot.ensemble, clients)
    if stop := find_two_leaders_stop(snapshot.cluster_snapshot, snapshot.ensemble):
        return (_build_split_obstacle(stop),)
    return tuple(_iter_ensemble_obstacles(snapshot, allow_open_update=allow_open_update))


def _iter_ensemble_obstacles(snapshot: RolloutSnapshot, *, allow_open_update: bool) -> Iterator[Obstacle]:
    sts = snapshot.statefulset
    for disruption in find_foreign_disruptions(snapshot.cluster_snapshot, snapshot.ensemble, frozenset()):
        yield Obstacle(ObstacleCode.DISRUPTED, disruption.text, subject=disruption.subject)

    if snapshot.error:
        yield Obstacle(ObstacleCode.UNKNOWN, snapshot.error)
        if sts.replicas == 1:
            yield Obstacle(ObstacleCode.OUTAGE, "Restarting the only member causes an outage")
        return

    yield from _iter_health_obstacles(snapshot)
    yield from _iter_outage_obstacles(snapshot)

    is_updating = sts.is_updating or any(snapshot.is_outdated(member) for member in snapshot.members)
    if is_updating and not allow_open_update:
        paused = f" (paused at partition {sts.partition})" if sts.partition else ""
        undo = "" if sts.update_revision == sts.current_revision else " or undo"
        hint = f"Resume{undo} it first. To resume: {format_resume_command(snapshot)}" if is_resumable(snapshot) else ""
        yield Obstacle(ObstacleCode.UPDATE_IN_PROGRESS, f"Another rollout is unfinished{paused}", hint)


def _iter_health_obstacles(snapshot: RolloutSnapshot) -> Iterator[Obstacle]:
    sts = snapshot.statefulset
    quorum = snapshot.quorum
    if quorum.health is not QuorumHealth.QUORUM:
        state = "Quorum unknown" if quorum.health is QuorumHealth.UNKNOWN else "No quorum"
        yield Obstacle(ObstacleCode.QUORUM, f"{state}: {quorum.reason}")
    elif quorum.serving < quorum.voters:
        leftovers = find_leftover_voters(snapshot.ensemble, snapshot.members, snapshot.config)
        hint = f"First {describe_removal(snapshot.ensemble, leftovers)[0]}" if leftovers else ""
        yield Obstacle(ObstacleCode.MEMBERS, f"Only {quorum.serving}/{quorum.voters} voters are up", hint)

    for member in snapshot.members:
        if not snapshot.is_serving(member):
            reason = member.report.error or member.role.label
            yield Obstacle(ObstacleCode.MEMBERS, f"{member.pod.name} is not up: {reason}")
        elif not member.pod.ready:
            yield Obstacle(ObstacleCode.MEMBERS, f"{member.pod.name} is not Ready")
    if len(snapshot.members) < sts.replicas:
        yield Obstacle(ObstacleCode.MEMBERS, f"Only {len(snapshot.members)}/{sts.replicas} pods exist")


def _iter_outage_obstacles(snapshot: RolloutSnapshot) -> Iterator[Obstacle]:
    """Yield an obstacle for the restarts that lose quorum even if all other members are up."""
    quorum = snapshot.quorum
    config = snapshot.config
    if 0 < quorum.voters < 3:
        text = f"With only {format_count(quorum.voters, 'voter')}, each restart causes an outage"
        yield Obstacle(ObstacleCode.OUTAGE, text)
    elif config is not None and config.is_hierarchical:
        for member in snapshot.members:
            if is_indispensable(config, member.myid):
                text = f"Restarting {member.pod.name} causes an outage, because the weighted quorum needs it"
                yield Obstacle(ObstacleCode.OUTAGE, text)
