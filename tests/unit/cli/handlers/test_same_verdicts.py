"""Gives every front end the same pod and Events, as the API server sends them, and compares what they say."""

import dataclasses
import json

import msgspec
import pytest
from msgspec.structs import replace

from tests.ui.fakes import TIMESTAMP, FakeWorld
from tests.unit.operations.checks.builders import make_healthy_inventory
from zktui.cli.handlers.incident import IncidentRequest, run_incident
from zktui.clients.kube.codec import structs
from zktui.clients.kube.codec.decode import decode_pod
from zktui.core.diagnosis.diagnose import explain_members
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.suspects import find_suspects
from zktui.core.interfaces import Success
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.events import decode_event
from zktui.core.logs.log_buffer import LogLine
from zktui.core.zookeeper.types import ServerMode
from zktui.logs.timestamps import format_log_stamp
from zktui.operations.checks.inventory.model import Lookup
from zktui.operations.checks.runner import run_checks
from zktui.operations.rollout.wait import pod_waiting_reason
from zktui.readers.failures.lookups import LookupReader
from zktui.tui.ensemble.describe import describe_pod, sanitize_document
from zktui.tui.ensemble.members import build_detail_line
from zktui.util.redact import REDACTED
from zktui.util.text import format_rfc3339

SECRET = "correct-horse-9"
OUTPUT = f"+ set -e\n+ keytool -list -storepass {SECRET}"
UID = "uid-zk-2"
SERVER = "kubernetes-zookeeper"


class EventSource:
    def __init__(self, *events):
        self.events = events

    async def list(self, _resource, _namespace, *, fields=None):
        if fields is None:
            return Success(self.events, 0.0)
        own = [event for event in self.events if fields == f"involvedObject.uid={event['involvedObject']['uid']}"]
        return Success(tuple(own), 0.0)


def make_event(reason, message, uid=UID):
    return {
        "involvedObject": {"kind": "Pod", "name": "zk-2", "uid": uid, "fieldPath": f"spec.containers{{{SERVER}}}"},
        "reason": reason,
        "message": message,
        "lastTimestamp": format_rfc3339(TIMESTAMP - 40),
    }


def make_pod_document(waiting, **terminated):
    times = {"startedAt": format_rfc3339(TIMESTAMP - 300), "finishedAt": format_rfc3339(TIMESTAMP - 10)}
    status = {
        "name": SERVER,
        "restartCount": 1,
        "state": {"waiting": waiting},
        "lastState": {"terminated": {"reason": "Error", **times, **terminated}},
    }
    return {
        "metadata": {"name": "zk-2", "namespace": "default", "uid": UID},
        "spec": {"containers": [{"name": SERVER, "livenessProbe": {"exec": {"command": ["/alive"]}}}]},
        "status": {"phase": "Running", "containerStatuses": [status]},
    }


@pytest.fixture
def ask_front_ends(tmp_path, capsys):
    async def ask(document, *events):
        """Return what each front end says about zk-2. Runs, rollouts, drills and --plain use the text of `status`."""
        decoded = decode_pod(msgspec.convert(document, structs.Pod))
        world = FakeWorld()
        world.set_ensemble()
        state = {field: getattr(decoded, field) for field in ("reason", "message", "restarts", "exits", "waits")}
        world.upsert(SourceKind.PODS, world.make_pod(2, "node-3", ready=False, start_times=(), **state))
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.UNREACHABLE)
        stamp = format_log_stamp(TIMESTAMP - 10)
        world.logs.history[UID] = [LogLine("zk-2", UID, stamp, text) for text in ("08:00:00 INFO Serving", "Killed")]
        session = dataclasses.replace(world.make_session(tmp_path), objects=EventSource(*events))

        view = world.store.get_view()
        (ensemble,) = view.ensembles
        facts = Facts.from_view(view, ensemble)
        lookups = await LookupReader(world.logs, world.clock, session.objects).read_all(find_suspects(facts))
        await run_incident(session, IncidentRequest())
        incident = capsys.readouterr().out
        await run_incident(session, IncidentRequest(output="json"))
        return {
            "status": repr(explain_members(replace(facts, lookups=lookups))),
            "incident": incident,
            "incident, JSON": capsys.readouterr().out,
            "check": run_check(document, events),
            "details": repr(describe_pod(document, [*map(decode_event, events)], None, (), TIMESTAMP)),
            "YAML": json.dumps(sanitize_document(document)),
            "member line": repr(build_detail_line(ensemble.members[2], view, config_known=True)),
            "rollout": pod_waiting_reason(document),
        }

    return ask


def run_check(document, events):
    inventory = make_healthy_inventory()
    inventory = replace(
        inventory,
        ensemble=replace(inventory.ensemble, container=SERVER),
        timestamp=TIMESTAMP,
        pod_documents={**inventory.pod_documents, "zk-2": document},
        probe_events=Lookup(events, ""),
        kill_events=Lookup(events, ""),
    )
    return repr([check.evidence for check in run_checks(inventory).checks])


async def test_secret_in_an_event_or_a_container_state_reaches_no_front_end(ask_front_ends):
    waiting = {"reason": "RunContainerError", "message": OUTPUT}
    document = make_pod_document(waiting, exitCode=1, message=OUTPUT)
    texts = await ask_front_ends(document, make_event("Unhealthy", f"Liveness probe failed: {OUTPUT}"))
    assert [name for name, text in texts.items() if SECRET in text] == []
    assert [name for name, text in texts.items() if f"-storepass {REDACTED}" not in text] == []


async def test_probe_kill_is_named_alike_and_the_shells_notice_is_not_quoted(ask_front_ends):
    document = make_pod_document({"reason": "CrashLoopBackOff"}, exitCode=137)
    texts = await ask_front_ends(document, make_event("Killing", f"Container {SERVER} failed liveness probe"))
    for name in ("status", "incident", "incident, JSON", "check", "details"):
        assert "killed for failing its liveness probe" in texts[name], name
        assert "Killed" not in texts[name], name


async def test_kill_in_an_earlier_pod_of_the_same_name_explains_nothing(ask_front_ends):
    document = make_pod_document({"reason": "CrashLoopBackOff"}, exitCode=137)
    kill = make_event("Killing", f"Container {SERVER} failed liveness probe", uid="predecessor")
    texts = await ask_front_ends(document, kill)
    for name in ("status", "incident", "check"):
        assert "SIGKILL" in texts[name], name
        assert "for failing" not in texts[name], name
