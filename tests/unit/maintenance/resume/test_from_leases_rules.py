"""Which runs a scan of the Leases finds, when they can be taken over, and what the user is shown, as tables."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import HOLDER, LEASE, RUN_ID, THREE, TIMESTAMP, make_node
from tests.unit.maintenance.resume.leftovers import (
    CORRUPTED,
    DONE,
    NEWER,
    NODES,
    PROD,
    RUNNING,
    STARTED,
    STOPPED,
    Journal,
    decode,
    lease,
    node,
    pick,
    record,
    written,
)
from zktui.core.interfaces import ClusterContext, NoResponse, Rejection, Success
from zktui.maintenance.model.node_work import ExecStatus, NodeCommandResult
from zktui.maintenance.model.options import ExecCommand, Options
from zktui.maintenance.model.run import PodStep
from zktui.maintenance.resume.from_journals import list_journaled_runs
from zktui.maintenance.resume.from_leases import (
    MAX_LOCAL_RUNS,
    LeasedRun,
    LeaseObserver,
    can_be_ended,
    needs_attention,
    to_unfinished_run,
)
from zktui.maintenance.state.exec_files import save_command
from zktui.maintenance.state.exec_process import NOT_FOUND
from zktui.safety.lease.holder import LEASE_SECONDS
from zktui.safety.model.object_names import (
    PRIMARY_NAMESPACE_ANNOTATION,
    RUN_ANNOTATION,
    SAVED_AUTOSCALER_ANNOTATION,
    STATE_ANNOTATION,
)

TIMEOUT, FORBIDDEN = NoResponse("timed out", 0), Rejection(403, "Forbidden", "forbidden", 0)
HELD, REUSED = lease(RUNNING), lease(record(node(2, "verified"), run="run-2", status="done"))
SECONDARY = replace(LEASE, annotations={RUN_ANNOTATION: RUN_ID, PRIMARY_NAMESPACE_ANNOTATION: "a"})
REMOTE, SECOND_PROCESS = record(who="bob@desk/1 (run-1)"), record(who="ann@laptop/8 (run-1.2)")
UNCORDONED, TWO_NAMESPACES = record(node(1)), record(namespaces=("a", "default"))
LATER_JOURNALS = [Journal(record(node(8), run=f"run-9{n}")) for n in range(MAX_LOCAL_RUNS)]
OTHER_NODES = (make_node("node-9"),)
STAGING, DEMO = ClusterContext("staging", "", "", "", ""), ClusterContext("demo", "", "", "", "", demo=True)
COMMAND_RUNNING = NodeCommandResult(ExecStatus.RUNNING)


class Cluster:
    """A client and a clock. Each keyword is a namespace, with its Lease or the reply to a failed read."""

    def __init__(self, default=None, nodes=NODES, **leases):
        self.leases, self.nodes, self.time = {"default": default, **leases}, nodes, 0

    def now(self):
        return self.time

    async def list_nodes(self):
        return TIMEOUT if self.nodes is None else Success(self.nodes, 0)

    async def get_lease(self, namespace, name):
        found = self.leases.get(namespace) or Rejection(404, "NotFound", "not found", 0)
        return found if isinstance(found, Rejection | NoResponse) else Success(replace(found, namespace=namespace), 0)

    def observe(self, folder):
        return LeaseObserver(self, self, folder, "ann@laptop/9", PROD)


def with_command(status):
    held = node(1, "hold", work={"status": status, "attempts": 1})
    return record(held, node(2), options={"exec": True})


def leased(stored=RUNNING, nodes=NODES, lease=LEASE, **fields):
    return LeasedRun(lease, RUN_ID, stored and decode(stored), "" if stored else "Corrupted.", nodes, **fields)


def summarize(run, selector=""):
    return to_unfinished_run(run, (True, 0, ""), {THREE.ensemble.key: selector})


@for_each(
    {
        "Lease is preferred to the journal": row(Cluster(HELD), listed="Lease", by_id="Lease"),
        "secondary Lease leads to the primary": row(
            Cluster(SECONDARY, a=HELD), journals=[], listed="Lease", by_id="Lease"
        ),
        "Lease without a run id": row(Cluster(replace(LEASE, annotations={STATE_ANNOTATION: "{}"})), journals=[]),
        "Lease with a corrupted record": row(Cluster(lease(CORRUPTED)), journals=[], listed="Lease", by_id="Lease"),
        "Lease deleted": row(Cluster(), listed="journal", by_id="journal"),
        "Lease deleted, journal not recent": row(Cluster(), journals=[Journal(), *LATER_JOURNALS], by_id="journal"),
        "Lease deleted, nodes unreadable": row(Cluster(nodes=None)),
        "Lease deleted, journal's record corrupted": row(Cluster(), journals=[Journal(CORRUPTED)]),
        "only the primary Lease deleted": row(
            Cluster(SECONDARY), journals=[Journal(TWO_NAMESPACES)], listed="journal", by_id="journal"
        ),
        "only the secondary Lease deleted": row(
            Cluster(a=HELD), journals=[Journal(TWO_NAMESPACES)], listed="Lease", by_id="Lease"
        ),
        "Lease reused by a later run": row(Cluster(REUSED), by_id="journal"),
        "Lease that times out is not deleted": row(Cluster(TIMEOUT)),
        "Lease that is forbidden is not deleted": row(Cluster(FORBIDDEN)),
        "journal of a different cluster": row(Cluster(nodes=OTHER_NODES)),
        "journal that names no Lease": row(Cluster(), journals=[Journal(record(namespaces=()))]),
    },
    journals=[Journal()],
    listed=None,
    by_id=None,
)
async def test_source_of_run(tmp_path, case, journals, listed, by_id):
    def get_source(run):
        return run and ("journal" if run.from_journal else "Lease")

    with written(tmp_path, *journals):
        observer = case.observe(tmp_path)
        runs = await observer.find_runs(["default"])
        assert [get_source(run) for run in runs if run.run_id == RUN_ID] == ([listed] if listed else [])
        assert get_source(await observer.find_run(RUN_ID, ["default"])) == by_id


async def test_run_found_by_id_follows_its_journal_and_the_leases(tmp_path):
    observer = Cluster(REUSED).observe(tmp_path)
    for stored in (UNCORDONED, TWO_NAMESPACES):
        Journal(stored).write(tmp_path)
        run = await observer.find_run(RUN_ID, [])
    assert {n.name: n.finished_by for n in run.record.nodes} == {"node-1": "", "node-2": "run-2"}
    assert (run.lease.namespace, run.lease_records) == ("a", {"a": "", "default": REUSED.annotations[STATE_ANNOTATION]})


@for_each(
    {
        "valid record is preferred to the journal's": row(lease(DONE), status="done"),
        "corrupted record is taken from its holder's journal": row(lease(CORRUPTED), status="running"),
        "corrupted record is not taken from an earlier holder's journal": row(lease(CORRUPTED, holder=REMOTE["who"])),
        "newer version's record is left alone": row(lease(NEWER), is_newer=True),
    },
    status=None,
    is_newer=False,
)
async def test_record(tmp_path, case, status, is_newer):
    Journal().write(tmp_path)
    (run,) = await Cluster(case).observe(tmp_path).find_runs([])
    assert (run.record and run.record.status) == status
    assert (run.from_newer_version, can_be_ended(run)) == (is_newer, not is_newer)


async def test_corrupted_record_without_journal_keeps_its_error(tmp_path):
    (run,) = await Cluster(lease(CORRUPTED, holder="")).observe(tmp_path).find_runs(["default"])
    assert "$.status" in run.error


@for_each(
    {
        "run without --exec gets no command": row(RUNNING, command=None),
        "state of a running command comes from its files": row(with_command("running"), state=NOT_FOUND),
        "files of an ended command are not read": row(with_command("succeeded")),
    },
    command=ExecCommand("reboot"),
    state=None,
)
async def test_local_command(tmp_path, case, command, state):
    save_command(tmp_path, RUN_ID, ExecCommand("reboot"))
    (run,) = await Cluster(lease(case)).observe(tmp_path).find_runs(["default"])
    assert (run.record.options.exec, run.command) == (command, state)


@for_each(
    {
        "Lease shows the run as unfinished": row(Cluster(HELD)),
        "Lease shows the run as complete": row(Cluster(lease(DONE)), marked_ended=True),
        "Lease reused": row(Cluster(REUSED, nodes=THREE.nodes), marked_ended=True),
        "live run is never marked": row(Cluster(REUSED), journal=Journal(alive=True)),
        "Lease unreadable in the journal's namespace": row(Cluster(TIMEOUT), failures=1, listed=["this cluster"]),
        "context identifies the cluster if nodes are unreadable": row(
            Cluster(nodes=None), failures=1, listed=["this cluster"]
        ),
        "one node identifies the cluster, even a demo": row(
            Cluster(TIMEOUT, nodes=NODES[:1]), journal=Journal(context=DEMO), failures=1, listed=["this cluster"]
        ),
        "different cluster's namespace need not be readable": row(
            Cluster(FORBIDDEN, nodes=OTHER_NODES),
            journal=Journal(context=STAGING),
            listed=["elsewhere"],
        ),
    },
    journal=Journal(),
    failures=0,
    listed=[],
    marked_ended=False,
)
async def test_scan_of_journaled_run(tmp_path, case, journal, failures, listed, marked_ended):
    with written(tmp_path, journal):
        scan = await case.observe(tmp_path).scan([])
    assert ["this cluster" if run.in_this_cluster else "elsewhere" for run in scan.journaled_runs] == listed
    assert (len(scan.read_failures), not list_journaled_runs(tmp_path)) == (failures, marked_ended)


@for_each(
    {
        "dead local process": row(HELD, wait=0, confirmation=""),
        "live local process": row(HELD, journal=Journal(alive=True), wait=None),
        "dead local process, Lease deleted": row(None, holder="", wait=0, confirmation=""),
        "live local process, Lease deleted": row(None, journal=Journal(alive=True), holder=HOLDER, wait=None),
        "local process that journals elsewhere may be alive": row(lease(SECOND_PROCESS), wait=40),
        "remote process with a shared state folder may be alive": row(lease(REMOTE), journal=Journal(REMOTE), wait=40),
        "released Lease": row(lease(REMOTE, holder=""), wait=0, confirmation=""),
        "rollout does not hold the run": row(
            lease(REMOTE, holder="bob@desk/1 (rollout 1)"), holder="", wait=0, confirmation=""
        ),
        "Lease unchanged for part of its duration": row(lease(REMOTE, duration=90), unchanged=89, wait=1),
        "Lease unchanged for longer than its duration": row(lease(REMOTE, duration=90), unchanged=91, wait=0),
        "Lease without a duration": row(lease(REMOTE, duration=0), wait=LEASE_SECONDS),
    },
    journal=Journal(),
    unchanged=0,
    holder=None,
    confirmation=RUN_ID,
)
async def test_takeover(tmp_path, case, journal, unchanged, holder, wait, confirmation):
    cluster = Cluster(case)
    observer = cluster.observe(tmp_path)
    with written(tmp_path, journal):
        await observer.find_runs([])
        cluster.time += unchanged
        (run,) = await observer.find_runs([])
    assert observer.get_takeover_status(run) == (wait == 0, wait, confirmation)
    assert run.lease.holder == (case.holder if holder is None else holder)


async def test_version_of_lease_that_was_renewed_since_never_expires(tmp_path):
    cluster = Cluster(HELD)
    observer = cluster.observe(tmp_path)
    (outdated,) = await observer.find_runs(["default"])
    cluster.leases["default"] = replace(HELD, resource_version="8")
    await observer.find_runs(["default"])
    cluster.time += HELD.duration
    assert observer.get_takeover_status(outdated) == (False, HELD.duration, RUN_ID)


async def test_run_keeps_its_journal_after_releasing_the_lease(tmp_path):
    Journal().write(tmp_path)
    (run,) = await Cluster(lease(RUNNING, holder="")).observe(tmp_path).find_runs([])
    assert run.events and run.process_dead


@for_each(
    {
        "unfinished without a cordon": (leased(UNCORDONED), True),
        "stopped without a cordon": (leased(STOPPED), False),
        "failed with a cordon": (leased(record(status="failed")), True),
        "complete with a cordon": (leased(DONE), False),
        "no Lease, cordon, process or command": (leased(UNCORDONED, from_journal=True), False),
        "no Lease, but a live process": (leased(UNCORDONED, from_journal=True, process_alive=True), True),
        "no Lease, but a running command": (leased(UNCORDONED, from_journal=True, command=COMMAND_RUNNING), True),
        "no record, but a holder": (leased(None, nodes=THREE.nodes), True),
        "no record, but a cordon": (leased(None, lease=replace(LEASE, holder="")), True),
        "no record, holder or cordon": (leased(None, nodes=THREE.nodes, lease=replace(LEASE, holder="")), False),
    }
)
def test_needs_attention(case, expected):
    assert needs_attention(case) is expected


def test_summary_shows_the_record():
    member = {"ns": "default", "pod": "zk-0", "uid": "uid-zk-0", "step": PodStep.TERMINATING, "ensemble": 0}
    nodes = node(1, "drain", cordoned=True, pods=[member]), node(2, cordoned=True)
    shown = {"status": "paused", "message": "Paused", "note": "new kernel", "started": STARTED}
    run = summarize(leased(record(*nodes, options={"dwell": 1}, **shown)))
    assert pick(run, shown) == shown and "node-1" in run.next_step
    assert (run.options, run.members_down, run.workloads) == (Options(dwell=1), ("zk-0",), {("default", "zk")})
    assert [n.cordoned_by_us for n in run.nodes] == [True, False], "node-2 was uncordoned by hand"


NODES_DOWN = tuple(replace(n, ready=None) for n in NODES)


@for_each(
    {
        "nothing is in the way": (leased(), {"blocking_reason": "", "needs_command": False, "not_ready": ()}),
        "times without a record are the Lease's": (leased(None), {"started": TIMESTAMP, "renewed": TIMESTAMP}),
        "complete run cannot be resumed": (leased(DONE), {"blocking_reason": "The run is already complete."}),
        "command is needed for a later node": (leased(with_command("succeeded")), {"needs_command": True}),
        "only cordoned nodes are shown as not ready": (leased(nodes=NODES_DOWN), {"not_ready": ("node-1",)}),
    }
)
def test_summary(case, expected):
    assert pick(summarize(case), expected) == expected


GROUPS = record(crews=[[{"name": "zk-a"}]])
KEPT = record(node(1, "drain", cordoned=True, protection={"karpenter.sh/do-not-disrupt": "true", "team": None}))
PROTECTED = tuple(replace(n, annotations={**n.annotations, SAVED_AUTOSCALER_ANNOTATION: "{}"}) for n in NODES)
EXECUTING, EXITED = with_command("running"), NodeCommandResult(ExecStatus.SUCCEEDED, 0)


@for_each(
    {
        "StatefulSet without a known selector": row(leased(), has="get statefulset zk"),
        "owner groups without a known selector": row(leased(GROUPS), has="get pods -o wide"),
        "owner groups with a selector": row(leased(GROUPS), selector="app=zk", has="get pods -l app=zk"),
        "uncordon comes with its condition": row(leased(), has="# Uncordon"),
        "run with a Lease and no cordon": row(leased(UNCORDONED), has="delete lease", lacks="# Uncordon"),
        "deleted Lease": row(leased(lease=replace(LEASE, resource_version="")), lacks="delete lease"),
        "protection is removed from cordoned nodes only": row(
            leased(nodes=PROTECTED), has="nodes node-1", lacks="nodes node-2"
        ),
        "protected, nodes unreadable": row(
            leased(KEPT, nodes=None), has="nodes node-1 zktui/kept- karpenter.sh/do-not-disrupt=true", lacks="team"
        ),
        "protection already removed": row(leased(KEPT), lacks="annotate"),
        "not protected, nodes unreadable": row(leased(nodes=None), lacks="annotate"),
        "running command is pointed out": row(
            leased(EXECUTING, command=COMMAND_RUNNING), has="for node-1", lacks="for node-2"
        ),
        "exited command is not pointed out": row(leased(EXECUTING, command=EXITED), lacks="--exec"),
        "only untouched nodes are listed": row(leased(), has="Not started: node-2", lacks="Not started: node-1"),
    },
    selector="",
    has="",
    lacks=None,
)
def test_manual_commands(case, selector, has, lacks):
    text = "\n".join(summarize(case, selector).manual_commands)
    assert has in text and (lacks is None or lacks not in text)


@for_each(
    {
        "all Leases are deleted": row(Cluster(), is_forgotten=True),
        "one Lease is deleted and one is unreadable": row(Cluster(a=TIMEOUT), is_forgotten=False),
        "the run's Lease says that it is done, beside an unreadable one": row(
            Cluster(lease(record(node(2), status="done")), a=TIMEOUT), is_forgotten=True
        ),
    }
)
async def test_killed_run_without_a_cordon_is_forgotten_only_on_evidence(tmp_path, case, is_forgotten):
    with written(tmp_path, Journal(record(node(2), namespaces=("a", "default")))):
        await case.observe(tmp_path).scan(["default"])
        assert bool(list_journaled_runs(tmp_path)) is not is_forgotten
