"""Tests for the verdict on why a container ended."""

import pytest

from zktui.core.diagnosis.exits import ExitKind, is_probe_kill, judge_exit
from zktui.core.kube.events import ObservedEvent
from zktui.core.kube.objects import ContainerExit

LIVENESS = "Container proxy failed liveness probe, will be restarted"
STARTUP = "Container proxy failed startup probe, will be restarted"


def make_exit(code, reason="Error", message=""):
    return ContainerExit("proxy", code, started_at=100.0, finished_at=200.0, reason=reason, message=message)


def make_kill(message, first, last=None):
    return ObservedEvent(reason="Killing", message=message, is_warning=False, first_seen=first, last_seen=last or first)


@pytest.mark.parametrize(
    ("code", "kills", "probe"),
    [
        pytest.param(137, [make_kill(LIVENESS, 170)], "liveness", id="container"),
        pytest.param(143, [make_kill("Init container proxy failed liveness probe", 199)], "liveness", id="sidecar"),
        pytest.param(143, [make_kill("Init container proxy failed startup probe", 199)], "startup", id="its start"),
        pytest.param(1, [make_kill(LIVENESS, 199, 300)], "liveness", id="script's code, and a later kill"),
        pytest.param(137, [make_kill(LIVENESS, 50, 300)], "liveness", id="between two kills"),
        pytest.param(137, [make_kill(LIVENESS, 50, 300), make_kill(STARTUP, 170)], "startup", id="exact time wins"),
    ],
)
def test_probe_is_named(code, kills, probe):
    verdict = judge_exit(make_exit(code), kills)
    assert (verdict.kind, verdict.probe) == (ExitKind.PROBE_KILL, probe)


@pytest.mark.parametrize(
    ("ended", "kill", "kind"),
    [
        pytest.param(make_exit(137), make_kill(LIVENESS, 50), ExitKind.AFTER_PROBE_KILL, id="earlier kill"),
        pytest.param(make_exit(1), make_kill(LIVENESS, 50), ExitKind.OWN_EXIT, id="crash after an earlier kill"),
        pytest.param(make_exit(137), make_kill(LIVENESS, 300), ExitKind.SIGNAL, id="later kill"),
        pytest.param(
            make_exit(137), make_kill("Container zk failed liveness probe", 170), ExitKind.SIGNAL, id="other container"
        ),
        pytest.param(make_exit(137, "OOMKilled"), make_kill(LIVENESS, 170), ExitKind.OUT_OF_MEMORY, id="memory"),
        pytest.param(make_exit(128, "StartError", "no sh"), make_kill(LIVENESS, 50), ExitKind.START_ERROR, id="start"),
    ],
)
def test_kill_does_not_explain_another_exit(ended, kill, kind):
    assert judge_exit(ended, [kill]).kind is kind


def test_stop_of_a_container_with_probe_in_its_name_is_no_probe_kill():
    assert not is_probe_kill(make_kill("Stopping container probe-exporter", 170))
    assert is_probe_kill(make_kill("Init container proxy failed startup probe", 170))


def test_wording(snapshot):
    verdicts = [
        judge_exit(make_exit(137), [make_kill(LIVENESS, 170)]),
        judge_exit(make_exit(137), [make_kill(STARTUP, 50)]),
        judge_exit(make_exit(137, "OOMKilled")),
        judge_exit(make_exit(137, "ContainerStatusUnknown")),
        judge_exit(make_exit(128, "StartError", 'exec: "sh":\nnot found.')),
        judge_exit(make_exit(143)),
        judge_exit(make_exit(1)),
    ]
    assert [
        (verdict.summarize(), verdict.describe("proxy"), verdict.describe("zk")) for verdict in verdicts
    ] == snapshot
