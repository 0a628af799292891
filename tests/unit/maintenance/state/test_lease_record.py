"""Tests for the run record in the Lease: round trips, errors for unreadable records, and its size limit."""

import json
import random
from typing import Any

import pytest
from msgspec.structs import fields, replace

from tests.unit.maintenance.sim.killed_runs import FAST_OPTIONS, KillSchedule, run_schedule
from tests.unit.maintenance.state.samples import ENSEMBLE, NON_DEFAULT_OPTIONS, corrupt_value, make_state
from zktui.core.kube.objects import PodKey
from zktui.maintenance.model.options import ExecCommand, Hold, HoldKind, NodeCheck, Options, Until
from zktui.maintenance.model.plan import DrainAction, NodePlan, Plan, PodDrainVerdict
from zktui.maintenance.model.run import NodeRun, NodeStep, PodStep, Run
from zktui.maintenance.state.lease_record import MAX_RECORD_BYTES, decode_record, encode_record, find_plan_size_error
from zktui.maintenance.state.run_state import MachineState
from zktui.safety.lease.run_header import RECORD_VERSION, LeaseRecordError, NewerRecordError, RunStatus
from zktui.safety.model.gate import GateName


def test_record_round_trips() -> None:
    record = decode_record(encode_record(make_state()))
    assert (record.run_id, record.holder, record.status) == ("run-1", "ann@laptop/1 (run-1)", RunStatus.RUNNING)
    assert record.options == NON_DEFAULT_OPTIONS
    assert record.ensembles == (ENSEMBLE.key,)
    assert [(n.name, n.uid, n.step, n.cordoned_by_us) for n in record.nodes] == [
        ("node-1", "n1", NodeStep.DRAIN, True),
        ("node-2", "n2", NodeStep.PENDING, False),
    ]
    web, zk0, zk1 = record.nodes[0].pods
    assert (web.key, web.member, web.step) == (PodKey("web", "web-1", "w1"), False, PodStep.DELETED)
    assert (zk0.member, zk0.ensemble, zk0.step) == (True, ENSEMBLE.key, PodStep.SCHEDULED)
    assert (zk0.successor, zk0.successor_node) == (PodKey("default", "zk-0", "u9"), "node-4")
    assert zk1.step is PodStep.PENDING, "gates are evaluated again after a resume"
    assert record.evicted == {"u0", "u1"}, "UIDs that are no longer needed are dropped"
    assert record.overrides == {("u1", GateName.BUDGET)}
    assert (record.intent, record.skipping, record.note, record.part) == (("evict", "u1"), "node-1", "neuer Kernel", 3)
    assert record.uncordoning == ("node-1",), "a confirmation for a foreign cordon does not outlive the process"
    assert record.started == 1_800_000_000.0


def test_every_option_round_trips() -> None:
    """This also covers future fields of `Options`. A run must resume with the options that it started with."""
    work = Options(exec=ExecCommand(), until=Until.EXITED, hold_timeout=2.5)
    assert decode_record(encode_record(make_state(work))).options == work
    for keep_node in (True, False):
        assert decode_record(encode_record(make_state(Options(keep_node=keep_node)))).options.keep_node is keep_node
    for field in (field for field in fields(Options) if field.name not in ("exec", "until", "keep_node")):
        default: object = getattr(Options(), field.name)
        candidates: tuple[Any, ...] = (not default, "x", 2, 2.5, Hold(HoldKind.LEAVE), frozenset(NodeCheck))
        kind = int if default is None else type(default)
        new_value = next(value for value in candidates if type(value) is kind and value != default)
        changed = replace(Options(), **{field.name: new_value})
        assert decode_record(encode_record(make_state(changed))).options == changed, field.name


def test_record_of_newer_version_is_rejected() -> None:
    document = json.loads(encode_record(make_state()))
    with pytest.raises(NewerRecordError):
        decode_record(json.dumps({**document, "v": document["v"] + 1, "nodes": "another shape"}))


@pytest.mark.parametrize(
    "change",
    [
        {"v": 2, "work": {"exec": "rm -rf /", "until": None, "timeout": 1}},
        {"options": {"exec": "rm -rf /"}},
        {"options": {"exec": {"template": "rm -rf /"}}},
        {"options": {"until": "melted"}},
        {"options": {"hold_timeout": -1}},
        {"checks": {"pools": {"deleted": {"": "many"}}}},
    ],
)
def test_record_never_supplies_a_command(change) -> None:
    with pytest.raises(LeaseRecordError):
        decode_record(json.dumps(json.loads(encode_record(make_state())) | change))


def test_record_with_unknown_option_is_rejected() -> None:
    document = json.loads(encode_record(make_state()))
    document["options"]["faster"] = True
    with pytest.raises(LeaseRecordError, match="`faster`"):
        decode_record(json.dumps(document))


@pytest.mark.parametrize("version", [4, RECORD_VERSION])
def test_corrupted_record_raises_or_decodes_consistently(version) -> None:
    """A record that is truncated, or has a character or value replaced, raises `LeaseRecordError` or is consistent."""
    text, rng = json.dumps(json.loads(encode_record(make_state())) | {"v": version}), random.Random(5)
    corrupted = [text[:length] for length in range(len(text))]
    for _ in range(600):
        index = rng.randrange(len(text))
        corrupted.append(text[:index] + rng.choice('"{}[]:,0a\\☃') + text[index + 1 :])
    junk: list[Any] = [None, True, -1, 10**9, "x", "", [], {}, [[]], {"v": 1}]
    for _ in range(600):
        document = json.loads(text)
        corrupt_value(document, rng, junk)
        corrupted.append(json.dumps(document))
    corrupted += ["", "null", "[]", "1", '{"v":1}', "[" * 5000]
    rejected = 0
    for candidate in corrupted:
        try:
            record = decode_record(candidate)
        except LeaseRecordError as error:
            rejected += 1
            assert "run's state" in str(error), error
            assert "\n" not in str(error) and len(str(error)) < 250
        else:
            assert 0 <= record.current <= len(record.nodes)
            assert all(isinstance(n.name, str) and isinstance(n.step, NodeStep) for n in record.nodes)
            assert all(pod.ensemble in record.ensembles for n in record.nodes for pod in n.pods if pod.member)
    assert rejected > 1500


def make_large_plan(node_count: int, pods_per_node: int) -> Plan:
    """Return a plan of the given size, with UIDs as long as real ones."""
    uid = "01234567-89ab-cdef-0123-456789abcdef"
    node_plans = tuple(
        NodePlan(
            f"ip-10-0-{n // 250}-{n % 250}.eu-central-1.compute.internal",
            uid,
            False,
            (),
            tuple(
                PodDrainVerdict(PodKey("namespace", f"a-pod-of-some-length-{p}", uid), DrainAction.EVICT)
                for p in range(pods_per_node)
            ),
        )
        for n in range(node_count)
    )
    return Plan((ENSEMBLE.key,), node_plans, Options(), (), 0, 0)


def test_plan_too_large_for_lease_is_rejected_before_start() -> None:
    """Kubernetes allows 256 KiB of annotations. The record holds every node, but the pods of only one at a time."""

    def make_planned_state(node_count: int, pods_per_node: int) -> MachineState:
        plan = make_large_plan(node_count, pods_per_node)
        return MachineState(Run("r", plan, nodes=tuple(NodeRun(n.name, n.uid) for n in plan.nodes)), (ENSEMBLE,), "ann")

    assert find_plan_size_error(make_planned_state(4, 110)) == ""
    assert find_plan_size_error(make_planned_state(300, 250)) == ""
    assert "195 KiB" in find_plan_size_error(make_planned_state(2000, 10))


def test_record_stays_small_throughout_run() -> None:
    sizes: list[int] = []

    class SizeRecordingSchedule(KillSchedule):
        def deliver(self, engine: Any, event: Any) -> None:
            super().deliver(engine, event)
            sizes.append(len(encode_record(engine.state).encode()))

    run_schedule(SizeRecordingSchedule(11, options=FAST_OPTIONS, horizon=500)).assert_completed()
    assert max(sizes) < 2000 < MAX_RECORD_BYTES


def test_comparable_encoding_ignores_volatile_fields() -> None:
    original = make_state()
    changed = replace(
        original,
        run=replace(
            original.run, message="something else", nodes=tuple(replace(n, since=3.0) for n in original.run.nodes)
        ),
    )
    assert (
        encode_record(original, comparable=True)
        == encode_record(changed, comparable=True)
        != encode_record(replace(original, intent=None), comparable=True)
    )


def test_closing_run_is_recorded_with_final_status() -> None:
    """The record that is written when the Lease is released has the status that the run is about to end with."""
    assert decode_record(encode_record(replace(make_state(), closing=RunStatus.FAILED))).status is RunStatus.FAILED


@pytest.mark.parametrize(
    ("change", "path"),
    [
        ({"doing": None}, "$.doing"),
        ({"checks": None}, "$.checks"),
        ({"nodes": [{"node": "a", "uid": "b", "step": "hold", "cordoned": "yes"}]}, "$.nodes[0].cordoned"),
        ({"nodes": [{"node": "a", "uid": "b", "step": "\x1b[2J\n"}]}, "$.nodes[0].step"),
    ],
)
def test_error_names_the_corrupted_value(change, path) -> None:
    with pytest.raises(LeaseRecordError) as raised:
        decode_record(json.dumps(json.loads(encode_record(make_state())) | change))
    assert f"`{path}`" in str(raised.value) and str(raised.value).isprintable()
