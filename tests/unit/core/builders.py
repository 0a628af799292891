"""Builders of domain objects for the tests of the core model."""

from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import Container, DisruptionBudget, OwnerReference, Pod, PodKey, PodSpec, StatefulSet
from zktui.core.zookeeper.quorum_reason import QuorumCause
from zktui.core.zookeeper.types import (
    Disk,
    EnsembleConfig,
    Member,
    MemberReport,
    MemberStorage,
    Server,
    ServerMode,
    ServerRole,
    Zxid,
)

LABELS = {"app": "zk"}


def make_statefulset(name: str = "zk", image: str = "zookeeper:3.9", **changes: object) -> StatefulSet:
    fields: dict[str, object] = {
        "namespace": "default",
        "name": name,
        "uid": f"sts-{name}",
        "replicas": 3,
        "selector": Selector.from_labels(LABELS),
        "template_labels": LABELS,
        "template": PodSpec(containers=(Container("zookeeper", image),)),
    }
    return StatefulSet(**(fields | changes))  # pyright: ignore[reportArgumentType]  # fields by name


def make_pod(name: str = "zk-0", uid: str = "", owner_uid: str = "sts-zk", **changes: object) -> Pod:
    fields: dict[str, object] = {
        "namespace": "default",
        "name": name,
        "uid": uid or f"uid-{name}",
        "node": "node-1",
        "phase": "Running",
        "ready": True,
        "labels": LABELS,
        "owner": OwnerReference("StatefulSet", "zk", owner_uid),
    }
    return Pod(**(fields | changes))  # pyright: ignore[reportArgumentType]  # fields by name


def make_budget(**changes: object) -> DisruptionBudget:
    fields: dict[str, object] = {
        "namespace": "default",
        "name": "zk-pdb",
        "uid": "pdb",
        "selector": Selector.from_labels(LABELS),
        "max_unavailable": "1",
        "generation": 1,
        "observed_generation": 1,
        "disruptions_allowed": 1,
        "current_healthy": 3,
        "desired_healthy": 2,
        "expected_pods": 3,
    }
    return DisruptionBudget(**(fields | changes))  # pyright: ignore[reportArgumentType]  # fields by name


def make_config(voters: int = 3, observers: int = 0) -> EnsembleConfig:
    servers = [Server(n + 1, f"zk-{n}.zk-hs.default.svc.cluster.local", ServerRole.PARTICIPANT) for n in range(voters)]
    servers += [
        Server(n + 1, f"zk-{n}.zk-hs.default.svc.cluster.local", ServerRole.OBSERVER)
        for n in range(voters, voters + observers)
    ]
    return EnsembleConfig(tuple(servers), source="test")


def make_report(key: PodKey, mode: ServerMode, zxid: int | None = 0x100000005, at: float = 1000.0) -> MemberReport:
    return MemberReport(key, at, mode, None if zxid is None else Zxid(zxid))


def make_members(*modes: ServerMode, at: float = 1000.0, zxids: tuple[int | None, ...] = ()) -> tuple[Member, ...]:
    """Return members zk-0, zk-1, … in these modes, under a configuration in which all of them vote."""
    config = make_config(len(modes))
    members: list[Member] = []
    for ordinal, mode in enumerate(modes):
        pod = make_pod(f"zk-{ordinal}")
        zxid = zxids[ordinal] if zxids else 0x100000005
        members.append(Member(pod, make_report(pod.key, mode, zxid, at), config.find_server(pod)))
    return tuple(members)


def make_storage(free_mib: int, mount: str = "", path: str = "/data") -> MemberStorage:
    """Return an inspection that finds this much free space, beside a snapshot of 10 MiB."""
    return MemberStorage(0.0, Disk(path, mount, 1 << 30, (1024 - free_mib) << 20, free_mib << 20, 50), None, 10 << 20)


def get_unreported_pods(verdict):
    """Return the pods that forbid a removal only because their voter list is unknown."""
    assert verdict.problem.cause is QuorumCause.VOTER_LIST_UNKNOWN
    return verdict.problem.pods
