"""The client of the demo cluster's fault injection API, which `fault_api.py` serves.

The TUI process imports this module, so it must not import the server or the libraries that the server needs.
"""

from __future__ import annotations

import base64
import json
import ssl
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

import yaml

from zktui.demo.storage.unstructured import JsonObject

CONTEXT_NAME = "zktui-demo"
CONTROL_PATH = "/rehearsal"
"""The URL path of the fault injection API. Kubernetes does not use it."""
KUBECONFIG_HINT = "say with --write-kubeconfig which file `zktui demo --serve --write-kubeconfig FILE` wrote"


class FaultApiError(Exception):
    """The kubeconfig does not point to a running demo cluster, or the cluster rejected the request."""


def call_fault_api(kubeconfig: Path, body: JsonObject | None = None) -> JsonObject:
    """Send one request to the cluster that a kubeconfig points to: a POST with `body`, or else a GET.

    The kubeconfig is the only credential needed. Raise `FaultApiError` on failure.
    """
    try:
        config: Any = yaml.safe_load(kubeconfig.read_text())
        cluster = next(entry["cluster"] for entry in config["clusters"] if entry["name"] == CONTEXT_NAME)
        token = next(entry["user"]["token"] for entry in config["users"] if entry["name"] == CONTEXT_NAME)
        ca_pem = base64.b64decode(cluster["certificate-authority-data"]).decode()
    except OSError as exc:
        raise FaultApiError(f"{kubeconfig} can't be read: {exc.strerror}; {KUBECONFIG_HINT}") from exc
    except (KeyError, TypeError, ValueError, StopIteration, yaml.YAMLError) as exc:
        raise FaultApiError(f"{kubeconfig} is no rehearsal cluster's kubeconfig; {KUBECONFIG_HINT}") from exc
    data = None if body is None else json.dumps(body).encode()
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    request = urllib.request.Request(cluster["server"] + CONTROL_PATH, data=data, headers=headers)  # noqa: S310
    context = ssl.create_default_context(cadata=ca_pem)
    try:
        with urllib.request.urlopen(request, timeout=30, context=context) as reply:  # noqa: S310 - the demo's HTTPS URL
            return json.load(reply)
    except urllib.error.HTTPError as exc:
        status: Any = json.load(exc)
        raise FaultApiError(str(status.get("message", exc))) from exc
    except OSError as exc:
        reason = getattr(exc, "reason", exc)
        detail = getattr(reason, "strerror", None) or reason
        raise FaultApiError(
            f"the rehearsal cluster at {cluster['server']} does not answer: {detail}; it may have ended"
        ) from exc
