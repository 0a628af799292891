"""An endpoint from a kubeconfig with one cluster and one user."""

from pathlib import Path
from typing import Any

import yaml

from zktui.clients.kube.rest.endpoint import ApiEndpoint

SERVER = "https://127.0.0.1:6443"


def make_endpoint(folder: Path, user: dict[str, Any], **cluster: Any) -> ApiEndpoint:
    config = {
        "current-context": "here",
        "clusters": [{"name": "c", "cluster": {"server": SERVER, **cluster}}],
        "users": [{"name": "u", "user": user}],
        "contexts": [{"name": "here", "context": {"cluster": "c", "user": "u"}}],
    }
    file = folder / "config"
    file.write_text(yaml.safe_dump(config))
    return ApiEndpoint.from_kubeconfig(str(file), None, None)
