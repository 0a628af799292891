"""Runs the checks once for each kind of read, which then times out, and prints the reports as JSON by that kind.

The clients are real, except that the chosen read gets the reply of a timeout at once. The argument is a namespace.
"""

import json
import os
import re
import sys
import time
from pathlib import Path
from unittest.mock import patch

from zktui.cli.bootstrap import run_with_session
from zktui.cli.handlers.check import build_report_json
from zktui.cli.handlers.select_ensemble import require_ensembles
from zktui.cli.handlers.sync import sync_or_warn
from zktui.clients.kube.api.dynamic_client import HttpDynamicClient
from zktui.clients.kube.api.typed_client import HttpKubeClient
from zktui.clients.kube.rest.transport import Transport
from zktui.clients.kube.streaming.pod_exec import HttpPodExecutor
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.config.settings import Settings
from zktui.core.interfaces import NoResponse
from zktui.core.zookeeper.types import MemberReport, ServerMode

TIMED_OUT = "timed out"


def fail_get(pattern):
    original = Transport._get_once

    def get(self, path, *arguments):
        return NoResponse(TIMED_OUT, self.clock.now()) if re.search(pattern, path) else original(self, path, *arguments)

    return patch.object(Transport, "_get_once", get)


def fail_method(owner, name, pattern="", build_reply=lambda now, *_: NoResponse(TIMED_OUT, now)):
    """Make the calls time out whose arguments match the pattern."""
    original = getattr(owner, name)

    async def call(self, *arguments, **options):
        if re.search(pattern, repr(arguments)):
            return build_reply(time.monotonic(), *arguments)
        return await original(self, *arguments, **options)

    return patch.object(owner, name, call)


def fail_poll(mode, pattern=""):
    def build_report(now, _ensemble, pod, *_):
        return MemberReport(pod.key, now, mode, error=TIMED_OUT, duration=4.0)

    return fail_method(PodMemberClient, "poll", pattern, build_report)


RESOURCES = ("pods", "services", "endpointslices", "persistentvolumeclaims", "persistentvolumes", "leases")
FAULTS = {
    **{name: fail_get(rf"/{name}\b") for name in (*RESOURCES, "poddisruptionbudgets", "events")},
    "nodes": fail_method(HttpKubeClient, "list_nodes"),  # A repeated list comes from a watch.
    "controllers": fail_get("/apis/apps/"),
    "pod specs": fail_method(HttpDynamicClient, "list", "'pods'"),
    "exec": fail_method(HttpPodExecutor, "run"),
    "exec of the processes": fail_method(HttpPodExecutor, "run", "ps -efww"),
    "exec of the configuration": fail_method(HttpPodExecutor, "run", "superdigest"),
    "exec of the data": fail_method(HttpPodExecutor, "run", "df -Pk"),
    "exec of the trials": fail_method(HttpPodExecutor, "run", "hostname -f"),
    "port-forward": fail_poll(ServerMode.UNKNOWN),
    "srvr": fail_poll(ServerMode.UNREACHABLE),
    "other words": fail_method(PodMemberClient, "send_command"),
    "voters": fail_method(PodMemberClient, "read_config"),
    "sync": fail_method(PodMemberClient, "check_synced_read"),
}


async def print_reports(session):
    await sync_or_warn(session)
    (view,) = await require_ensembles(session, writes=False)
    reports = {"": build_report_json(await session.inspector.inspect(view.ensemble))}
    for kind, fault in FAULTS.items():
        with fault:
            reports[kind] = build_report_json(await session.inspector.inspect(view.ensemble))
    json.dump(reports, sys.stdout)
    return 0


if __name__ == "__main__":
    state_dir = Path(os.environ["XDG_STATE_HOME"])
    sys.exit(run_with_session(Settings(namespace=sys.argv[1], state_dir=state_dir), print_reports))
