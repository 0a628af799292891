"""One server's replies, and the views that hold them, for the tables of `core.load` and `core.health`."""

from tests.unit.core.builders import make_config, make_pod, make_statefulset
from zktui.core.cache.view import EnsembleView
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.zookeeper.metrics import RequestCount, ServerMetrics, Timing, WorkCounters
from zktui.core.zookeeper.quorum import evaluate_quorum
from zktui.core.zookeeper.types import Ensemble, Member, MemberReport, ServerMode, Zxid
from zktui.util.structs import replace

ENSEMBLE = Ensemble(make_statefulset(), "zookeeper")
FIRST_ZXID = 0x1_0000_0100
NEXT_EPOCH = 1 << 32
REFUSAL = "Add mntr to 4lw.commands.whitelist."


def srvr(at, received=0, *, writes=0, own=0, own_sessions=0, mode=ServerMode.FOLLOWER, **fields):
    """Return the report of a serving member. `writes` is how far its zxid has advanced."""
    report = MemberReport(
        make_pod().key,
        at,
        mode,
        zxid=Zxid(FIRST_ZXID + writes),
        version="3.9.4",
        connections=0,
        requests=RequestCount(at, received, own, own_sessions),
    )
    return replace(report, **fields)


def looking(at):
    return MemberReport(make_pod().key, at, ServerMode.LOOKING)


def timed_out(at):
    return MemberReport(make_pod().key, at, ServerMode.UNREACHABLE, duration=1.5)


def mntr(at, *, writes=(), reads=(), fsyncs=(), path_reads=None, path_writes=None, **fields):
    """Return a reply with the server's counters. Each timing is a count and the total of its milliseconds."""
    work = WorkCounters(
        writes=Timing(*writes),
        reads=Timing(*reads),
        fsyncs=Timing(*fsyncs),
        path_reads=path_reads or {},
        path_writes=path_writes or {},
    )
    return Success(ServerMetrics(work=work, fsyncs=work.fsyncs, **fields), at)


def basic_mntr(at):
    """Return a reply without counters, as from ZooKeeper 3.4."""
    return Success(ServerMetrics(open_files=60, max_files=1000), at)


def refused(at):
    return Rejection(403, "Forbidden", REFUSAL, at)


def lost(at):
    return NoResponse("timed out", at)


def feed(meter, replies):
    """Give the meter each reply as if it had taken no time, and return the meter."""
    for reply in replies:
        if isinstance(reply, MemberReport):
            meter.add_report(reply)
        else:
            meter.add_counters(reply, reply.at)
    return meter


def make_member(ordinal, report, *, replaced=False, started=None, **pod_fields):
    start_times = () if started is None else (("zookeeper", started),)
    pod = make_pod(f"zk-{ordinal}", start_times=start_times, **pod_fields)
    return Member(pod, replace(report, pod=pod.key), make_config().find_server(pod), replaced=replaced)


def make_view(*entries):
    """Return three voters' ensemble. Each entry is a member, or the report of the member with that ordinal."""
    members = tuple(
        entry if isinstance(entry, Member) else make_member(ordinal, entry) for ordinal, entry in enumerate(entries)
    )
    now = max(member.report.at for member in members)
    config = make_config()
    return EnsembleView(ENSEMBLE, members, evaluate_quorum(members, config, now), (), config)
