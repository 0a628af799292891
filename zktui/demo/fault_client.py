"""The client of the demo cluster's fault injection API, which `fault_api.py` serves.

The screen's process imports this module, so it must not import the server or the libraries that the server needs.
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

from zktui.demo.storage.unstructured import Object

CONTEXT = "zktui-demo"
CONTROL = "/rehearsal"
"""The URL path of the fault injection API. Kubernetes does not use it."""
ADVICE = "say with --write-kubeconfig which file `zktui demo --serve --write-kubeconfig FILE` wrote"


class NotARehearsal(Exception):
    """The kubeconfig does not lead to a rehearsal cluster, or it refused; the message says what."""


def ask(kubeconfig: Path, body: Object | None = None) -> Object:
    """One such request to the cluster of a kubeconfig, by anyone who has the file. Raises :class:`NotARehearsal`."""
    try:
        config: Any = yaml.safe_load(kubeconfig.read_text())
        cluster = next(one["cluster"] for one in config["clusters"] if one["name"] == CONTEXT)
        token = next(one["user"]["token"] for one in config["users"] if one["name"] == CONTEXT)
        authority = base64.b64decode(cluster["certificate-authority-data"]).decode()
    except OSError as why:
        raise NotARehearsal(f"{kubeconfig} can't be read: {why.strerror}; {ADVICE}") from why
    except (KeyError, TypeError, ValueError, StopIteration, yaml.YAMLError) as why:
        raise NotARehearsal(f"{kubeconfig} is no rehearsal cluster's kubeconfig; {ADVICE}") from why
    data = None if body is None else json.dumps(body).encode()
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    request = urllib.request.Request(cluster["server"] + CONTROL, data=data, headers=headers)  # noqa: S310 - its own https
    context = ssl.create_default_context(cadata=authority)
    try:
        with urllib.request.urlopen(request, timeout=30, context=context) as reply:  # noqa: S310 - as above
            return json.load(reply)
    except urllib.error.HTTPError as why:
        status: Any = json.load(why)
        raise NotARehearsal(str(status.get("message", why))) from why
    except OSError as why:
        reason = getattr(why, "reason", why)
        words = getattr(reason, "strerror", None) or reason
        raise NotARehearsal(
            f"the rehearsal cluster at {cluster['server']} does not answer: {words}; it may have ended"
        ) from why
