"""The project's manifest, with the harmless oddities of a production cluster added."""

from pathlib import Path

import yaml

MANIFEST = Path(__file__).parents[2] / "manifests" / "zookeeper.yaml"
TLS_PORT = 2281
ZOO_CFG = f"""\
dataDir=/var/lib/zookeeper/data
tickTime=2000
initLimit=10
syncLimit=5
clientPort=2181
4lw.commands.whitelist=srvr,mntr,ruok,conf
secureClientPort={TLS_PORT}
serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory
ssl.keyStore.location=/tls/key.p12
ssl.keyStore.password=changeit
ssl.trustStore.location=/tls/trust.p12
ssl.trustStore.password=changeit
server.1=zk-0.zk-hs.default.svc.cluster.local:2888:3888
server.2=zk-1.zk-hs.default.svc.cluster.local:2888:3888
server.3=zk-2.zk-hs.default.svc.cluster.local:2888:3888
"""
LEFTOVER_SERVICE = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "zk-old", "labels": {"app": "zk"}},
    "spec": {"selector": {"app": "zk-old"}, "ports": [{"name": "client", "port": 2181}]},
}


def build_manifest():
    """Add a TLS port with a TCP probe on it, an ample CPU limit, and a Service that selects nothing."""
    documents = list(yaml.safe_load_all(MANIFEST.read_text()))
    (statefulset,) = (document for document in documents if document["kind"] == "StatefulSet")
    template = statefulset["spec"]["template"]
    template["metadata"]["annotations"] = {"zktui.demo/zoo.cfg": ZOO_CFG}

    (server,) = template["spec"]["containers"]
    server["ports"].append({"name": "client-tls", "containerPort": TLS_PORT})
    server["livenessProbe"] = {"tcpSocket": {"port": TLS_PORT}, "periodSeconds": 5, "failureThreshold": 12}
    server["resources"]["limits"] = {"cpu": "2"}
    return yaml.safe_dump_all([*documents, LEFTOVER_SERVICE])
