"""A review, which searches a probe's script with a real shell, rates it as `check` does from the whole text."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.local_shell import LocalExecutor
from tests.unit.maintenance.cases import THREE
from zktui.core.inspection.probes import ProbeTarget, build_search_command
from zktui.core.kube.objects import Container, PodSpec
from zktui.operations.checks.inventory.probes import parse_probe
from zktui.safety.snapshot.liveness import COUNTS_FOLLOWERS_CODE, LOSES_REPLY_CODE, NEEDS_QUORUM_CODE, check_liveness

MANIFEST = (Path(__file__).parents[4] / "manifests/zookeeper.yaml").read_text()
BUNDLED_SCRIPT = MANIFEST.partition("zookeeper-ready: |\n")[2].partition("dns.security")[0]
SHARED_SCRIPT = "case $1 in live) printf ruok | nc ::1 2181 ;; *) zkServer.sh status ;; esac"
PROBES = {
    "printf": ("printf ruok | nc localhost 2181", []),
    "echo without a newline": ("echo -n ruok | nc localhost 2181", []),
    "like Pravega's": ("reply=$(echo ruok | nc 127.0.0.1 $PORT)", [LOSES_REPLY_CODE]),
    "like Bitnami's older one": ('echo "ruok" | timeout 2 nc -w 2 localhost 2181 | grep imok', [LOSES_REPLY_CODE]),
    "like Bitnami's newer one": (". ./libzookeeper.sh\nzookeeper_healthcheck", []),
    "TLS": ("echo ruok | timeout 2 openssl s_client -connect localhost:3181", []),
    "pipe across lines": ("echo ruok |\n  /bin/nc localhost 2181", [LOSES_REPLY_CODE]),
    "like Stackable's readiness": ("exec 3<>/dev/tcp/::1/2181; echo srvr >&3; grep ^Mode: <&3", [NEEDS_QUORUM_CODE]),
    "echo without nc": ("exec 3<>/dev/tcp/::1/2181; echo ruok >&3; grep imok <&3", []),
    "status": ("zkServer.sh status", [NEEDS_QUORUM_CODE]),
    "status with options": ('"$ZK/bin/zkServer.sh" --config /conf status', [NEEDS_QUORUM_CODE]),
    "status with a fallback": ("zkServer.sh status || printf ruok | nc ::1 2181", []),
    "fallback with echo": ("zkServer.sh status || echo ruok | nc ::1 2181", [LOSES_REPLY_CODE]),
    "any reply to srvr": ("printf srvr | nc ::1 2181 | grep -E 'Mode:|not currently serving'", []),
    "comments": ("# Not zkServer.sh status\nnc -z ::1 2181 # nor echo ruok | nc", []),
    "followers": ("curl localhost:8080/commands/monitor | grep synced_followers", [COUNTS_FOLLOWERS_CODE]),
}


async def list_codes(executor, command):
    server = Container("zookeeper", liveness_command=("sh", "-c", command))
    pods = [replace(pod, spec=PodSpec((server,))) for pod in THREE.pods[:2]]
    findings = await check_liveness(executor, THREE.ensemble, pods)
    assert not any(finding.needs_acknowledgment for finding in findings)
    return [finding.code for finding in findings]


@pytest.mark.parametrize(("text", "codes"), PROBES.values(), ids=PROBES)
async def test_review_and_check_agree(tmp_path, text, codes):
    (tmp_path / "live.sh").write_text(text)
    assert await list_codes(None, text) == codes
    assert await list_codes(LocalExecutor(tmp_path), "./live.sh") == codes

    probe = parse_probe({"probe": {"exec": {"command": ["./live.sh"]}}}, "probe", {"./live.sh": text})
    assert (probe.uses_echo or probe.target is ProbeTarget.SERVING) is bool(codes)


@pytest.mark.parametrize(
    ("command", "text", "codes"),
    [
        pytest.param("./zookeeper-ready 2181", BUNDLED_SCRIPT, [], id="bundled"),
        pytest.param("./zookeeper-ready 2181 serving", BUNDLED_SCRIPT, [NEEDS_QUORUM_CODE], id="bundled, serving"),
        ("zookeeper-ready 2181", "exit 0", []),
        ("./zookeeper-ready live", SHARED_SCRIPT, []),
        ("./zookeeper-ready ready", SHARED_SCRIPT, [NEEDS_QUORUM_CODE]),
        ("./zookeeper-ready", "\x7fELF stat Mode", []),
        ("grep -q imok ./zookeeper-ready", "zk_followers 2", []),
        ('. ./env.sh; test "$(./zookeeper-ready)" = ok', "zkServer.sh status", [NEEDS_QUORUM_CODE]),
    ],
)
async def test_only_what_the_probe_runs_counts(tmp_path, command, text, codes):
    (tmp_path / "zookeeper-ready").write_text(text)
    assert await list_codes(LocalExecutor(tmp_path), command) == codes


async def test_only_the_tutorials_script_is_known_without_exec():
    assert await list_codes(None, "zookeeper-ready 2181") == [LOSES_REPLY_CODE]
    assert await list_codes(None, "/opt/scripts/zookeeper-ready 2181") == []


async def test_password_in_a_script_stays_in_the_container(tmp_path):
    (tmp_path / "live.sh").write_text("echo ruok | openssl s_client -pass pass:hunter2")
    reply = await LocalExecutor(tmp_path).run(None, "", build_search_command("./live.sh"))
    assert reply.value.stdout == "ruok\n"
