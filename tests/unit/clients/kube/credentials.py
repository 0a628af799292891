"""Builds tokens and credential plugins."""

import base64
import json
import stat
import time
from pathlib import Path


def make_jwt(lifetime: float) -> str:
    claims = base64.urlsafe_b64encode(json.dumps({"exp": time.time() + lifetime}).encode()).decode()
    return f"e30.{claims.rstrip('=')}.x"


def write_plugin(folder: Path, body: str) -> str:
    """Write a credential plugin with this shell script, and return the kubeconfig user that runs it."""
    script = folder / "plugin"
    script.write_text(f"#!/bin/sh\n{body}\n")
    script.chmod(script.stat().st_mode | stat.S_IXUSR)
    return "{exec: {apiVersion: client.authentication.k8s.io/v1, command: ./plugin, interactiveMode: Never}}"
