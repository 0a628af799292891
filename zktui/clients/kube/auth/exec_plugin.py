"""Credentials from an exec plugin (client.authentication.k8s.io), as kubectl asks for them.

The official client's own runner is not used: it hands the terminal to the plugin whenever there is one, which would
write over the screen, it only logs a failure, and it never renews a certificate.
"""

from __future__ import annotations

import base64
import json
import os
import re
import shutil
import signal
import subprocess
import sys
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, cast

import msgspec

from zktui.clients.kube.codec import structs
from zktui.clients.kube.kubeconfig.loader import Chosen
from zktui.clients.kube.kubeconfig.schema import Cluster, Exec
from zktui.util.errors import CredentialsRejectedError, UsageError
from zktui.util.redact import redact_secrets, register_secrets
from zktui.util.text import parse_timestamp, sanitize

BACKGROUND_TIMEOUT = 60.0
"""Seconds for a plugin that runs while the screen is taken; before that it may wait for its user."""
PATIENCE = 1.0
"""Seconds after which the terminal shows what a plugin says that still runs: it may be waiting for its user."""
_CONFIG = "client.authentication.k8s.io/exec"
"""The extension of a cluster that is meant for its users' plugins."""
_LOG_IN = "Log in again with the tool that it belongs to."
_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[-+]\d\d:\d\d)")
_ANY_CASE = {"kind": "kind", "apiversion": "apiVersion"}
_SEQUENCE = re.compile(r"\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)?)")


@dataclass(frozen=True, slots=True)
class Credential:
    token: str = field(default="", repr=False)
    certificate: str = ""
    """PEM, with `key`."""
    key: str = field(default="", repr=False)
    expires_at: float | None = None
    """Seconds since the epoch."""


class _Status(msgspec.Struct, rename="camel"):
    token: str | None = None
    client_certificate_data: str | None = None
    client_key_data: str | None = None
    expiration_timestamp: str | None = None


class _ExecCredential(msgspec.Struct, rename="camel"):
    api_version: str | None = None
    kind: str | None = None
    status: _Status | None = None


def run(chosen: Chosen, spec: Exec, *, foreground: bool) -> Credential:
    """Run the plugin of a user. `foreground`: no screen is taken, so that it may talk to its user.

    Raises CredentialsRefused when it fails or its answer holds no credential, UsageError when it can't be run.
    """
    command, mode = spec.command, spec.interactive_mode
    terminal = foreground and sys.stdin is not None and sys.stdin.isatty()  # pyright: ignore[reportUnnecessaryComparison]
    if mode == "Always" and not terminal:
        raise CredentialsRejectedError(
            f"The credential plugin {command} has to ask you, and there is no terminal for it now.",
            "Log in with it in another terminal, then try again.",
        )
    interactive = terminal and mode != "Never"
    # Found in our own $PATH, whatever env has.
    found = command if os.sep in command else shutil.which(command)
    try:
        if found is None:
            raise FileNotFoundError(2, "it is not in $PATH")
        process = subprocess.Popen(  # noqa: S603 - running what the user's kubeconfig names is what it is for
            [found, *spec.args],
            env=_environment(chosen, spec, interactive),
            stdin=None if interactive else subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=None if interactive else subprocess.PIPE,
            # Without a terminal of its own it can neither write over the screen nor take its keys.
            start_new_session=not foreground,
        )
    except (OSError, ValueError) as error:  # a ValueError for a null byte
        why = error.strerror if isinstance(error, OSError) else "its arguments can't be passed on"
        hint = _harmless(spec.install_hint) or "Install it, or correct the command in the kubeconfig."
        raise UsageError(f"The credential plugin {command} can't be run: {why}.", hint) from None
    output, said = _await(process, command, foreground=foreground)
    if process.returncode != 0:
        why = f"The credential plugin {command} failed with exit code {process.returncode}"
        # What it says is for its user, and often the line to type: nothing is added to it.
        raise CredentialsRejectedError(f"{why}: {said}") if said else CredentialsRejectedError(f"{why}.", _LOG_IN)
    return _credential(command, spec.api_version, output)


def _await(process: subprocess.Popen[bytes], command: str, *, foreground: bool) -> tuple[bytes, str]:
    """Its output, and what it said beside it, whole but harmless."""
    shown, waited = 0, 0.0
    try:
        while True:
            ended = process.poll() is not None  # before the wait: what it wrote last is read during it
            try:
                output, said = process.communicate(timeout=PATIENCE)
                return output, _harmless((said or b"").decode("utf-8", "replace"))
            except subprocess.TimeoutExpired as running:
                if ended:  # it has left somebody behind who keeps its pipes
                    return running.output or b"", _harmless((running.stderr or b"").decode("utf-8", "replace"))
                waited += PATIENCE
                if foreground:
                    shown = _show(running.stderr or b"", shown)
                elif waited >= BACKGROUND_TIMEOUT:
                    why = f"The credential plugin {command} gave no answer within {BACKGROUND_TIMEOUT:g} s."
                    raise CredentialsRejectedError(why, "Run it by hand to see what it waits for.") from None
    finally:
        if process.returncode is None:
            with suppress(ProcessLookupError):
                process.kill() if foreground else os.killpg(process.pid, signal.SIGKILL)
        with process:  # closes its pipes
            pass


def _show(said: bytes, shown: int) -> int:
    """Write the whole lines that are new on the terminal; returns how much has been shown."""
    end = said.rfind(b"\n") + 1
    for line in said[shown:end].splitlines():
        sys.stderr.write(_harmless(line.decode("utf-8", "replace")) + "\n")
    sys.stderr.flush()
    return max(shown, end)


def _harmless(text: str) -> str:
    """In one line, without colours, and nothing in it that a terminal obeys or that is a secret."""
    return redact_secrets(sanitize(" ".join(_SEQUENCE.sub("", text).split())))


def _environment(chosen: Chosen, spec: Exec, interactive: bool) -> dict[str, str]:
    request: dict[str, Any] = {"interactive": interactive}
    if spec.provide_cluster_info:
        request["cluster"] = _info(chosen.place.server, chosen.cluster)
    info = {"kind": "ExecCredential", "apiVersion": spec.api_version, "spec": request}
    extra = dict(f"{variable.name}={variable.value}".split("=", 1) for variable in spec.env)
    return {**os.environ, **extra, "KUBERNETES_EXEC_INFO": json.dumps(info)}


def _info(server: str, cluster: Cluster) -> dict[str, Any]:
    """What kubectl tells of the cluster: the authority's data also where the kubeconfig names a file."""
    authority = cluster.certificate_authority_data
    if not authority and cluster.certificate_authority:
        try:
            authority = Path(cluster.certificate_authority).read_bytes()
        except OSError as error:
            why = f"The certificate authority {cluster.certificate_authority} can't be read: {error.strerror}."
            raise CredentialsRejectedError(why, "Check the file that the kubeconfig names.") from error
    told = {
        "tls-server-name": cluster.tls_server_name,
        "insecure-skip-tls-verify": cluster.insecure_skip_tls_verify,
        "certificate-authority-data": base64.b64encode(authority).decode(),
        "proxy-url": cluster.proxy_url,
        "disable-compression": cluster.disable_compression,
    }
    config = next((item.extension for item in cluster.extensions if item.name == _CONFIG), None)
    return {"server": server, **{key: value for key, value in told.items() if value}, "config": config}


def _answer(output: bytes) -> _ExecCredential | None:
    """As client-go reads it: JSON if it begins with a brace, else YAML. Errors are dropped: they quote the output."""
    from zktui.clients.kube.kubeconfig import go_yaml  # noqa: PLC0415 - a pod's service account needs no YAML

    try:
        is_json = output.lstrip().startswith(b"{")
        tree = json.loads(output.decode("utf-8", "replace")) if is_json else go_yaml.load(output)
        if not isinstance(tree, dict):
            return None
        fields = {_ANY_CASE.get(str(key).lower(), key): value for key, value in cast("dict[Any, Any]", tree).items()}
        return structs.decoder(_ExecCredential).decode(json.dumps(fields))
    except (*structs.UNREADABLE, ValueError, go_yaml.yaml.YAMLError):
        return None


def _credential(command: str, version: str, output: bytes) -> Credential:
    def refused(why: str, hint: str = "Run it by hand to see why.") -> CredentialsRejectedError:
        return CredentialsRejectedError(f"The credential plugin {command} {why}.", hint)

    answer = _answer(output)
    if answer is None:
        raise refused("did not answer with an ExecCredential")
    if (answer.kind or "ExecCredential", answer.api_version) != ("ExecCredential", version):
        raise refused(f"did not answer with an ExecCredential of {version}", "Correct apiVersion in its exec entry.")
    status = answer.status or _Status()
    token, certificate, key = status.token or "", status.client_certificate_data or "", status.client_key_data or ""
    register_secrets(token, key)
    if bool(certificate) != bool(key):
        raise refused("answered with a certificate or a key alone", _LOG_IN)
    if not token and not certificate:
        raise refused("answered without a token or a certificate with its key", _LOG_IN)
    expires_at = parse_timestamp(status.expiration_timestamp)
    if status.expiration_timestamp is not None and (
        expires_at is None or not _TIME.fullmatch(status.expiration_timestamp)
    ):
        raise refused("answered with an expirationTimestamp that is no time by RFC 3339")
    return Credential(token, certificate, key, expires_at)
