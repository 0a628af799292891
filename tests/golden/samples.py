"""Sample inputs that several golden tests share."""

import shlex
from pathlib import Path

from zktui.cli.parser import build_parser
from zktui.clients.kube.codec.structs import get_decoder
from zktui.core.interfaces import ClusterContext, ProbeGap, ProbeSession, ProbeSummary
from zktui.operations.drills.storage_recovery import list_unfinished_drills

STORED = Path(__file__).parent / "stored"
V0_1 = STORED / "4ae89d2"
V0_2 = STORED / "0.2.0"
V0_3 = STORED / "0.3.0"
V0_4 = STORED / "0.4.0"
V0_5 = STORED / "0.5.0"
V0_6 = STORED / "0.6.0"
V0_7 = STORED / "0.7.0"
STORED_CLUSTER = ClusterContext("zktui-demo", "", "https://cluster.example:6443", "", "default")
"""The cluster on which the stored files were written."""

PROBE_SUMMARY = ProbeSummary(
    10,
    2,
    1.5,
    {"zk-0": 1.5},
    (ProbeSession("default", "zk-0", "zk-1", 10, 2, 1.5, 0),),
    (ProbeGap(1.0, 1.5, "zk-0", "zk-0", "zk-1", "no answer"), ProbeGap(5.0, 1.0, "zk-0", "zk-1", "", "no answer")),
)
"""One session, with a gap that has ended and one that is still open."""


def parse_command(command):
    return build_parser().parse_args(shlex.split(command))


def read_object(resource, file):
    """Decode a stored cluster object as if the API server had sent it."""
    return resource.convert(get_decoder(resource.wire_type).decode(file.read_bytes()))


def read_unfinished_drill(release=V0_1):
    (drill,) = list_unfinished_drills(release / "state-unfinished/zktui", STORED_CLUSTER)
    return drill


def is_own_node_event(event):
    return event["reason"].startswith("Zktui") and event["involvedObject"]["kind"] == "Node"
