"""The client of the demo cluster's fault injection API, which `cluster.py` serves.

The TUI process imports this module, so it must not import the server or the libraries that the server needs.
"""

import base64
import json
import ssl
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

import yaml

from zktui.demo.kubeconfig_file import MAX_DEMO_KUBECONFIG_BYTES
from zktui.demo.name_schemes import DEMO_NAME
from zktui.demo.storage.unstructured import JsonObject
from zktui.util.bounded_read import read_file

CONTROL_PATH = "/rehearsal"
"""The URL path of the fault injection API. Kubernetes does not use it."""
KUBECONFIG_HINT = "Pass the running demo's kubeconfig with --write-kubeconfig FILE or $KUBECONFIG"


class FaultApiError(Exception):
    """The kubeconfig does not point to a running demo cluster, or the cluster rejected the request."""


def call_fault_api(kubeconfig: Path, body: JsonObject | None = None) -> JsonObject:
    """Send one request to the cluster that a kubeconfig points to: a POST with `body`, or else a GET.

    The kubeconfig is the only credential needed. The request never leaves this machine, even if a real cluster has
    the demo's name or a proxy is configured. Raise `FaultApiError` on failure.
    """
    try:
        config: Any = yaml.safe_load(read_file(kubeconfig, MAX_DEMO_KUBECONFIG_BYTES))
        cluster = next(entry["cluster"] for entry in config["clusters"] if entry["name"] == DEMO_NAME)
        token = next(entry["user"]["token"] for entry in config["users"] if entry["name"] == DEMO_NAME)
        context = ssl.create_default_context(cadata=base64.b64decode(cluster["certificate-authority-data"]).decode())
        url = urllib.parse.urlsplit(str(cluster["server"]))
    except (KeyError, TypeError, ValueError, StopIteration, RecursionError, ssl.SSLError, yaml.YAMLError) as exc:
        raise FaultApiError(f"{kubeconfig} is not a demo cluster's kubeconfig. {KUBECONFIG_HINT}") from exc
    except OSError as exc:
        raise FaultApiError(f"cannot read {kubeconfig}: {exc.strerror}. {KUBECONFIG_HINT}") from exc
    if (url.scheme, url.hostname) != ("https", "127.0.0.1"):
        raise FaultApiError(f"{kubeconfig} does not point to a demo cluster, so nothing was sent. {KUBECONFIG_HINT}")

    data = None if body is None else json.dumps(body).encode()
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    request = urllib.request.Request(cluster["server"] + CONTROL_PATH, data=data, headers=headers)  # noqa: S310
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))

    try:
        with opener.open(request, timeout=30) as reply:
            return json.load(reply)
    except urllib.error.HTTPError as exc:
        with exc:
            status: Any = json.load(exc)
        raise FaultApiError(str(status.get("message", exc))) from exc
    except OSError as exc:
        reason = getattr(exc, "reason", exc)
        detail = getattr(reason, "strerror", None) or reason
        raise FaultApiError(
            f"the demo cluster at {cluster['server']} is unreachable: {detail}. Check that it is still running"
        ) from exc
