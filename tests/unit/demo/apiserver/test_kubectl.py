"""Tests of the real kubectl against the demo API server. They are skipped if kubectl is not installed."""

import asyncio
import json
import os
from collections.abc import Callable, Coroutine
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import DEADLINE
from tests.scenarios.cluster import find_kubectl
from zktui.demo.cluster import CLIENT_SIDE_APPLY_MANAGER, load_manifest, with_last_applied
from zktui.demo.storage.field_manager import FieldManager
from zktui.demo.storage.store import ObjectStore

KUBECTL = find_kubectl()
pytestmark = [
    pytest.mark.slow,  # each test starts kubectl several times
    pytest.mark.skipif(KUBECTL is None, reason="kubectl is not on the PATH, and not built yet (make e2e)"),
]

Kubectl = Callable[..., Coroutine[Any, Any, str]]
STATEFUL_SET_YAML = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: zk}
spec:
  serviceName: zk-hs
  replicas: 3
  selector: {matchLabels: {app: zk}}
  template:
    metadata: {labels: {app: zk}}
    spec: {containers: [{name: zookeeper, image: "zookeeper:3.9"}]}
"""


@pytest.fixture
def kubectl(kubeconfig: Path, tmp_path: Path) -> Kubectl:
    """Provide `await kubectl(*args, code=0, stdin="")`, which checks the exit code and returns stdout and stderr."""
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "KUBECONFIG": str(kubeconfig)}

    async def kubectl(*args: str, code: int = 0, stdin: str = "", **extra_env: str) -> str:
        assert KUBECTL is not None
        process = await asyncio.create_subprocess_exec(
            KUBECTL,
            *args,
            env=environment | extra_env,
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
        )
        try:
            output, _ = await asyncio.wait_for(process.communicate(stdin.encode()), DEADLINE)
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
        assert process.returncode == code, output.decode()
        return output.decode()

    return kubectl


def parse_rows(output: str) -> list[list[str]]:
    return [line.split() for line in output.splitlines()]


async def test_get(kubectl: Kubectl) -> None:
    header, first, *_ = parse_rows(await kubectl("get", "pods", "-o", "wide"))
    assert header[:7] == ["NAME", "READY", "STATUS", "RESTARTS", "AGE", "IP", "NODE"]
    assert first[:4] == ["zk-0", "1/1", "Running", "0"]
    assert first[5:7] == ["127.0.0.1", "node-1"]
    pod = json.loads(await kubectl("get", "pod", "zk-1", "-o", "json"))
    assert pod["spec"]["nodeName"] == "node-2"
    budget = parse_rows(await kubectl("get", "pdb", "zk-pdb"))[1]
    assert budget[:4] == ["zk-pdb", "N/A", "1", "1"]
    assert "zk-2" in await kubectl("get", "pods", "-A", "-l", "app=zk", "--chunk-size=1")


async def test_get_missing_pod(kubectl: Kubectl) -> None:
    output = await kubectl("get", "pod", "zk-9", code=1)
    assert output.strip() == 'Error from server (NotFound): pods "zk-9" not found'


async def test_get_watch(kubectl: Kubectl, store: ObjectStore) -> None:
    watch_task = asyncio.create_task(kubectl("get", "pods", "-w", "-o", "name", "--request-timeout=3s"))
    async with asyncio.timeout(DEADLINE):
        # The output is only read at the end, so keep changing the pod until the watch times out.
        number = 0
        while not watch_task.done():
            number += 1
            label = {"n": str(number)}
            store.modify("pods", "default", "zk-1", lambda pod, new=label: pod["metadata"]["labels"].update(new))
            await asyncio.wait({watch_task}, timeout=0.1)
    assert watch_task.result().count("pod/zk-1") > 2


@pytest.mark.parametrize(
    ("kind", "name", "fragments"),
    [
        ("pod", "zk-0", ["Node:", "node-1", "State:", "Running", "QoS Class:", "BestEffort"]),
        ("node", "node-1", ["Unschedulable:", "Non-terminated Pods:", "zk-0"]),
        ("pdb", "zk-pdb", ["Max unavailable:", "Allowed disruptions:", "Desired:"]),
        ("sts", "zk", ["Update Strategy:", "RollingUpdate", "zookeeper:3.9"]),
    ],
)
async def test_describe(kubectl: Kubectl, kind: str, name: str, fragments: list[str]) -> None:
    if kind == "sts":
        await kubectl("apply", "-f", "-", stdin=STATEFUL_SET_YAML)
    output = await kubectl("describe", kind, name)
    assert [fragment for fragment in fragments if fragment not in output] == []


async def test_apply_twice_and_scale(kubectl: Kubectl, store: ObjectStore) -> None:
    assert await kubectl("apply", "-f", "-", stdin=STATEFUL_SET_YAML) == "statefulset.apps/zk created\n"
    assert await kubectl("apply", "-f", "-", stdin=STATEFUL_SET_YAML) == "statefulset.apps/zk unchanged\n"
    changed = STATEFUL_SET_YAML.replace("replicas: 3", "replicas: 5")
    assert await kubectl("apply", "-f", "-", stdin=changed) == "statefulset.apps/zk configured\n"
    assert store.get("statefulsets.apps", "default", "zk")["spec"]["replicas"] == 5
    assert await kubectl("scale", "sts", "zk", "--replicas=3") == "statefulset.apps/zk scaled\n"
    output = await kubectl("apply", "--server-side", "--force-conflicts", "-f", "-", stdin=changed)
    assert output == "statefulset.apps/zk serverside-applied\n"
    assert (await kubectl("delete", "sts", "zk", "--wait=false")).startswith('statefulset.apps "zk" deleted')


async def test_edit(kubectl: Kubectl, store: ObjectStore) -> None:
    await kubectl("apply", "-f", "-", stdin=STATEFUL_SET_YAML)
    edited = await kubectl("edit", "sts", "zk", KUBE_EDITOR="sed -i s/replicas:.3/replicas:\\ 4/")
    assert edited == "statefulset.apps/zk edited\n"
    assert store.get("statefulsets.apps", "default", "zk")["spec"]["replicas"] == 4
    cancelled = await kubectl("edit", "sts", "zk", KUBE_EDITOR="true")
    assert "Edit cancelled" in cancelled


async def test_delete_with_cascade_orphan_keeps_pods(kubectl: Kubectl, store: ObjectStore) -> None:
    await kubectl("apply", "-f", "-", stdin=STATEFUL_SET_YAML)
    owner = store.get("statefulsets.apps", "default", "zk")
    reference = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "zk", "uid": owner["metadata"]["uid"]}
    store.modify("pods", "default", "zk-0", lambda pod: pod["metadata"].update(ownerReferences=[reference]))
    assert "deleted" in await kubectl("delete", "sts", "zk", "--cascade=orphan")
    assert not store.get("pods", "default", "zk-0")["metadata"].get("ownerReferences")


async def test_apply_list(kubectl: Kubectl) -> None:
    """No server has a kind List, so kubectl falls back to OpenAPI v2."""
    config_maps = [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}} for name in ("a", "b")]
    manifest = json.dumps({"apiVersion": "v1", "kind": "List", "items": config_maps})
    assert await kubectl("apply", "-f", "-", stdin=manifest) == "configmap/a created\nconfigmap/b created\n"
    assert await kubectl("apply", "-f", "-", stdin=manifest) == "configmap/a unchanged\nconfigmap/b unchanged\n"


async def test_reapplying_initial_manifest_changes_nothing(kubectl: Kubectl, store: ObjectStore) -> None:
    scripts = next(obj for obj in load_manifest() if obj["kind"] == "ConfigMap")
    store.create("configmaps", with_last_applied(scripts), manager=FieldManager(CLIENT_SIDE_APPLY_MANAGER))
    assert await kubectl("apply", "-f", "-", stdin=json.dumps(scripts)) == "configmap/zk-scripts unchanged\n"


async def test_create_deployment(kubectl: Kubectl, store: ObjectStore) -> None:
    args = ("--image=pause", "--replicas=2", "--port=80", "--", "sleep", "9")
    assert await kubectl("create", "deployment", "x", *args) == "deployment.apps/x created\n"  # in protobuf
    spec = store.get("deployments.apps", "default", "x")["spec"]
    (container,) = spec["template"]["spec"]["containers"]
    assert (spec["replicas"], spec["selector"]) == (2, {"matchLabels": {"app": "x"}})
    assert (container["image"], container["command"]) == ("pause", ["sleep", "9"])
    assert container["ports"] == [{"containerPort": 80, "protocol": "TCP"}]


async def test_unsupported_features_are_reported(kubectl: Kubectl) -> None:
    output = await kubectl("create", "role", "x", "--verb=get", "--resource=pods", code=1)
    assert "the server could not find the requested resource" in output
    output = await kubectl("get", "pods", "--as=bob", code=1)
    assert output.startswith('Error from server (Forbidden): users "bob" is forbidden: User "zktui-demo" cannot imper')


async def test_explain(kubectl: Kubectl) -> None:
    output = await kubectl("explain", "sts.spec.template.spec.containers")
    assert output.startswith("GROUP:      apps\nKIND:       StatefulSet\nVERSION:    v1\n")
    assert "  livenessProbe\t<Probe>\n" in output
    assert "  name\t<string> -required-\n" in output
    assert 'error: field "nonsense" does not exist' in await kubectl("explain", "pdb.spec.nonsense", code=1)


async def test_field_validation(kubectl: Kubectl) -> None:
    invalid_manifest = STATEFUL_SET_YAML.replace("replicas: 3", "replicas: 3\n  nonsense: 1")
    output = await kubectl("apply", "-f", "-", stdin=invalid_manifest, code=1)
    assert 'strict decoding error: unknown field "spec.nonsense"' in output
    assert "created" in await kubectl("apply", "--validate=warn", "-f", "-", stdin=invalid_manifest)
    mistyped_manifest = STATEFUL_SET_YAML.replace("replicas: 3", "replicas: three")
    type_error = await kubectl("apply", "-f", "-", stdin=mistyped_manifest, code=1)
    assert "cannot unmarshal string into Go struct field StatefulSetSpec.spec.replicas of type int32" in type_error


async def test_server_side_apply_and_diff(kubectl: Kubectl) -> None:
    apply = ("apply", "--server-side", "-f", "-")
    assert await kubectl(*apply, stdin=STATEFUL_SET_YAML) == "statefulset.apps/zk serverside-applied\n"
    assert await kubectl("diff", "--server-side", "-f", "-", stdin=STATEFUL_SET_YAML) == ""
    await kubectl("scale", "sts", "zk", "--replicas=5")
    output = await kubectl(*apply, stdin=STATEFUL_SET_YAML, code=1)
    assert 'conflict with "kubectl" with subresource "scale" using apps/v1: .spec.replicas' in output
    diff = await kubectl("diff", "--server-side", "--force-conflicts", "-f", "-", stdin=STATEFUL_SET_YAML, code=1)
    assert {"-  replicas: 5", "+  replicas: 3"} <= set(diff.splitlines())
    output = await kubectl(*apply, "--force-conflicts", stdin=STATEFUL_SET_YAML)
    assert output == "statefulset.apps/zk serverside-applied\n"
    # Migrate an object from client-side to server-side apply, and then change it.
    other = STATEFUL_SET_YAML.replace("name: zk}", "name: zoo}")
    await kubectl("apply", "-f", "-", stdin=other)
    await kubectl(*apply, stdin=other)
    changed = other.replace("replicas: 3", "replicas: 4")
    assert await kubectl(*apply, stdin=changed) == "statefulset.apps/zoo serverside-applied\n"


async def test_json_patch_from_tutorial(kubectl: Kubectl, store: ObjectStore) -> None:
    container = '{name: zookeeper, image: "zookeeper:3.9", resources: {requests: {cpu: "0.5"}}}'
    manifest = STATEFUL_SET_YAML.replace('{name: zookeeper, image: "zookeeper:3.9"}', container)
    await kubectl("apply", "-f", "-", stdin=manifest)
    path = "/spec/template/spec/containers/0/resources/requests/cpu"
    patch = json.dumps([{"op": "replace", "path": path, "value": "0.3"}])
    assert await kubectl("patch", "sts", "zk", "--type=json", f"-p={patch}") == "statefulset.apps/zk patched\n"
    template = store.get("statefulsets.apps", "default", "zk")["spec"]["template"]
    assert template["spec"]["containers"][0]["resources"]["requests"]["cpu"] == "300m"


async def test_logs(kubectl: Kubectl, runtime: Any) -> None:
    assert await kubectl("logs", "zk-0", "--tail=2") == "line 98\nline 99\n"
    runtime.follow_chunks.put_nowait(b"more\n")
    runtime.follow_chunks.put_nowait(None)
    assert await kubectl("logs", "-f", "--tail=1", "zk-0") == "line 99\nmore\n"


async def test_exec(kubectl: Kubectl) -> None:
    assert await kubectl("exec", "zk-0", "--", "echo", "a", "b") == "a b\n"
    assert await kubectl("exec", "-i", "zk-0", "--", "cat", stdin="typed") == "typed"
    assert "command terminated with exit code 3" in await kubectl("exec", "zk-0", "--", "both", code=3)


SPDY_ENV = {"KUBECTL_REMOTE_COMMAND_WEBSOCKETS": "false", "KUBECTL_PORT_FORWARD_WEBSOCKETS": "false"}
"""The environment that makes kubectl use plain SPDY without a WebSocket."""


async def test_exec_over_spdy(kubectl: Kubectl) -> None:
    assert await kubectl("exec", "zk-0", "--", "echo", "a", "b", **SPDY_ENV) == "a b\n"
    stdin = "typed " * 20_000
    assert await kubectl("exec", "-i", "zk-0", "--", "cat", stdin=stdin, **SPDY_ENV) == stdin
    output = await kubectl("exec", "zk-0", "--", "both", code=3, **SPDY_ENV)
    assert {"out", "err", "command terminated with exit code 3"} == set(output.splitlines())


@pytest.mark.parametrize("protocol_env", [{}, SPDY_ENV], ids=["spdy-over-websocket", "plain-spdy"])
async def test_port_forward(kubeconfig: Path, tmp_path: Path, protocol_env: dict[str, str]) -> None:
    assert KUBECTL is not None

    async def echo_upper(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write((await reader.read()).upper())
        writer.close()

    echo_server = await asyncio.start_server(echo_upper, "127.0.0.1", 0)
    port = echo_server.sockets[0].getsockname()[1]
    closed_server = await asyncio.start_server(echo_upper, "127.0.0.1", 0)
    closed_port = closed_server.sockets[0].getsockname()[1]
    closed_server.close()
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "KUBECONFIG": str(kubeconfig), **protocol_env}
    process = await asyncio.create_subprocess_exec(
        *(KUBECTL, "port-forward", "--address=127.0.0.1", "pod/zk-0", f":{port}", f":{closed_port}"),
        env=environment,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )
    assert process.stdout is not None
    assert process.stderr is not None
    try:
        async with asyncio.timeout(DEADLINE):
            lines = [(await process.stdout.readline()).decode() for _ in range(2)]
            local_port, local_closed_port = [int(line.split(" -> ")[0].rpartition(":")[2]) for line in lines]
            payload = b"hello " * 50_000
            for _ in range(2):
                reader, writer = await asyncio.open_connection("127.0.0.1", local_port)
                writer.write(payload)
                writer.write_eof()
                assert await reader.read() == payload.upper()
                writer.close()
            reader, writer = await asyncio.open_connection("127.0.0.1", local_closed_port)
            assert await reader.read() == b""
            writer.close()
            error_line = (await process.stderr.readline()).decode()
            assert "an error occurred forwarding" in error_line.lower()
            assert f"dial tcp4 127.0.0.1:{closed_port}: connect: connection refused" in error_line
    finally:
        if process.returncode is None:
            process.terminate()
        await process.communicate()
        echo_server.close()


async def test_cordon_and_uncordon(kubectl: Kubectl) -> None:
    assert await kubectl("cordon", "node-1") == "node/node-1 cordoned\n"
    assert parse_rows(await kubectl("get", "node", "node-1"))[1][1] == "Ready,SchedulingDisabled"
    assert await kubectl("uncordon", "node-1") == "node/node-1 uncordoned\n"
    assert parse_rows(await kubectl("get", "node", "node-1"))[1][1] == "Ready"


async def run_fake_kubelet(store: ObjectStore) -> None:
    """Remove terminating pods, like a kubelet whose containers exit immediately."""
    changed = asyncio.Event()
    remove_listener = store.add_listener(lambda _type, _resource, _obj: changed.set())
    try:
        while True:
            changed.clear()
            for pod in store.list("pods")[0]:
                if "deletionTimestamp" in pod["metadata"]:
                    store.finish_deletion("pods", "default", pod["metadata"]["name"], pod["metadata"]["uid"])
            await changed.wait()
    finally:
        remove_listener()


async def test_drain(kubectl: Kubectl, store: ObjectStore) -> None:
    kubelet_task = asyncio.create_task(run_fake_kubelet(store))
    try:
        output = await kubectl("drain", "node-1", "--force", "--timeout=20s")
        assert "pod/zk-0 evicted" in output
        assert output.endswith("node/node-1 drained\n")
        # That used up the PDB's disruptions, and no controller runs here to restore them.
        output = await kubectl("drain", "node-2", "--force", "--timeout=2s", code=1)
        assert "Cannot evict pod as it would violate the pod's disruption budget." in output
        assert store.find("pods", "default", "zk-1") is not None
        output = await kubectl("drain", "node-2", "--force", "--disable-eviction", "--timeout=20s")
        assert "pod/zk-1 deleted" in output
        assert (await kubectl("delete", "pod", "zk-2")).startswith('pod "zk-2" deleted')
    finally:
        kubelet_task.cancel()
    assert store.list("pods")[0] == []


async def test_auth_can_i_and_whoami(kubectl: Kubectl, server: Any) -> None:
    can_i_args = ("auth", "can-i", "create", "pods", "--subresource=eviction")
    assert "yes" in await kubectl(*can_i_args)
    server.deny("create", "pods/eviction")
    assert "no" in await kubectl(*can_i_args, code=1)
    assert "zktui-demo" in await kubectl("auth", "whoami")
    assert await kubectl("create", "namespace", "other") == "namespace/other created\n"
