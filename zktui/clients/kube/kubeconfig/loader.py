"""Merges the user's kubeconfig files by kubectl's rules, and resolves and validates one context."""

from __future__ import annotations

import os
import re
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import unquote, urlsplit

from zktui.clients.kube.kubeconfig.schema import (
    ClusterEntry,
    ContextEntry,
    ExecConfig,
    KubeconfigFile,
    UserEntry,
    read_kubeconfig,
)
from zktui.clients.kube.net.hostname import is_valid_host
from zktui.core.command_hints import ConnectionFlags
from zktui.core.interfaces import DEMO_CONTEXTS, ClusterContext
from zktui.util.errors import UsageError
from zktui.util.structs import replace

IN_CLUSTER_CONTEXT = "in-cluster"
SERVICE_ACCOUNT_DIR = Path("/var/run/secrets/kubernetes.io/serviceaccount")
FIX_KUBECONFIG_HINT = "Fix the kubeconfig, or select another context with --context."


@dataclass(frozen=True, slots=True)
class ResolvedContext:
    """One context of the merged kubeconfig, or the service account of the pod that zktui runs in.

    Its paths are absolute, except for a plugin command that is looked up in $PATH.
    """

    context: ClusterContext
    user: UserEntry = field(repr=False)
    cluster: ClusterEntry = field(repr=False)
    user_file: Path | None = None
    """The kubeconfig file that defines the user entry."""
    connection_flags: ConnectionFlags = field(default_factory=ConnectionFlags)
    """The flags that a command needs to reach this cluster from the shell that started zktui."""
    cluster_file: Path | None = None

    @property
    def user_label(self) -> str:
        """The text `user NAME in FILE`, for messages."""
        return f"user {self.context.user}" + (f" in {self.user_file}" if self.user_file else "")

    @property
    def cluster_label(self) -> str:
        return f"cluster {self.context.cluster}" + (f" in {self.cluster_file}" if self.cluster_file else "")

    @property
    def uses_tls(self) -> bool:
        """Whether the server URL is https. Like kubectl, zktui never sends credentials in cleartext."""
        return self.context.server.startswith("https://")


def load_context(path: str | None, context: str | None, namespace: str | None) -> ResolvedContext:
    """Load and resolve the context to use.

    The source is `path`, or else $KUBECONFIG (whose files are merged), ~/.kube/config, or the pod's service account, in
    that order. Raises `UsageError`, which names the problem and the available contexts.
    """
    default_paths = os.environ.get("KUBECONFIG") or "~/.kube/config"
    paths = _expand_paths(path, allow_literal=True) if path else _expand_paths(default_paths)
    files: list[KubeconfigFile] = []
    for file in paths:
        try:
            files.append(read_kubeconfig(file))
        except FileNotFoundError:
            if path:
                raise _make_missing_error(file) from None
    in_pod = not path and bool(os.environ.get("KUBERNETES_SERVICE_HOST"))
    if files and not (in_pod and not any(file.contexts for file in files)):
        explicit = bool(path) and paths != _expand_paths(default_paths)
        return _resolve_context(files, context, namespace, explicit=explicit)
    if in_pod:
        return _load_in_cluster(context, namespace)
    raise _make_missing_error(paths[0] if paths else Path(default_paths))


def find_default_server() -> str:
    """Return the API server that a plain kubectl would reach now, or "" if it would reach none. Never raises."""
    paths = os.environ.get("KUBECONFIG") or "~/.kube/config"
    with suppress(UsageError, OSError):
        files = [read_kubeconfig(file) for file in _expand_paths(paths) if file.is_file()]  # a pipe would block
        current = next((file.current_context for file in files if file.current_context), "")
        if not current:
            return _load_in_cluster(None, None).context.server if os.environ.get("KUBERNETES_SERVICE_HOST") else ""
        name = next((file.contexts[current].cluster for file in files if current in file.contexts), "")
        server = next((file.clusters[name].server for file in files if name in file.clusters), "")
        return _parse_server_url(server, name)[0]
    return ""


def _make_missing_error(file: Path) -> UsageError:
    return UsageError(
        f"No kubeconfig found at {file}.",
        "Set --kubeconfig or $KUBECONFIG. To try zktui without a cluster, run `zktui demo`.",
    )


def _expand_paths(path_list: str, *, allow_literal: bool = False) -> list[Path]:
    """Split a path list into unique absolute paths.

    With `allow_literal`, the name of an existing file is one path, even if it contains the list separator.
    """
    parts = [path_list] if allow_literal and os.path.exists(path_list) else path_list.split(os.pathsep)  # noqa: PTH110
    # Unlike `Path.expanduser`, this does not fail for a user without a home directory.
    return list(dict.fromkeys(Path(os.path.expanduser(part)).absolute() for part in parts if part))  # noqa: PTH111


def can_reread(paths: str) -> bool:
    """Return whether the files can be read again. A pipe from the shell's `<(…)` cannot, and would block the reader."""
    return all(file.is_file() or not file.exists() for file in _expand_paths(paths, allow_literal=True))


def _resolve_context(
    files: list[KubeconfigFile], context: str | None, namespace: str | None, *, explicit: bool
) -> ResolvedContext:
    """Resolve a context from the files. For each name, the first file that defines it wins.

    `explicit` means that a shell would not use these files by default.
    """
    contexts: dict[str, ContextEntry] = {}
    for file in reversed(files):
        contexts.update(file.contexts)
    current = next((file.current_context for file in files if file.current_context), "")
    name = context or current
    if not name:
        raise UsageError("The kubeconfig has no current context.", _build_context_hint([*contexts]))
    if name not in contexts:
        label = "Context" if context else "The current context"
        raise UsageError(f"{label} {name} does not exist in the kubeconfig.", _build_context_hint([*contexts]))
    entry = contexts[name]
    cluster_file = next((file for file in files if entry.cluster in file.clusters), None)
    if cluster_file is None:
        reason = f"Context {name} refers to cluster {entry.cluster}, which is not in the kubeconfig."
        raise UsageError(reason, FIX_KUBECONFIG_HINT)
    cluster = _resolve_cluster(cluster_file, entry.cluster)
    server, login = _parse_server_url(cluster.server, f"cluster {entry.cluster} in {cluster_file.path}")
    user_file = next((file for file in files if entry.user in file.users), None)
    user = _resolve_user(user_file, entry.user) if user_file is not None else UserEntry()
    if login is not None:
        user = UserEntry(username=login[0], password=login[1], as_user=user.as_user)
    paths = os.pathsep.join(str(file.path) for file in files)
    default_namespace = entry.namespace or "default"
    cluster_context = ClusterContext(
        context=name,
        cluster=entry.cluster,
        server=server,
        user=entry.user,
        namespace=namespace or default_namespace,
        kubeconfig=paths,
        demo=name in DEMO_CONTEXTS,
        contexts=tuple(sorted(contexts)),
    )
    connection_flags = ConnectionFlags("" if name == current else name, paths if explicit else "", default_namespace)
    resolved = ResolvedContext(
        cluster_context,
        user,
        cluster,
        user_file.path if user_file is not None else None,
        connection_flags,
        cluster_file.path,
    )
    if resolved.uses_tls and not has_credentials(user):
        missing = user_file is None and entry.user
        reason = "which is not in the kubeconfig" if missing else "which has no credentials"
        raise UsageError(f"Context {name} refers to user {entry.user or '(none)'}, {reason}.", FIX_KUBECONFIG_HINT)
    return resolved


def has_credentials(user: UserEntry) -> bool:
    """Return whether the user entry has any credentials. Without them, kubectl would prompt for a name and password."""
    certificate = user.client_certificate or user.client_certificate_data
    return bool(user.token or user.token_file or user.username or certificate or user.exec or user.auth_provider)


def _parse_server_url(server: str, label: str) -> tuple[str, tuple[str, str] | None]:
    """Return the base URL without a trailing slash, and any username and password in it. The default scheme is http."""
    if not server:
        raise UsageError(f"No server is set for {label}.", FIX_KUBECONFIG_HINT)
    if server.startswith(" ") or not server.isprintable():
        raise UsageError(f"The server of {label} is not a valid URL.", "Remove any spaces and line breaks.")
    try:
        parts = urlsplit(server if "://" in server else f"http://{server}")
        host = parts.hostname if parts.port != 0 else None
    except ValueError:  # the port is invalid
        parts, host = urlsplit(""), None
    if parts.scheme not in ("http", "https") or not is_valid_host(host or "") or re.search(r"[\s\\]", parts.netloc):
        raise UsageError(f"The server of {label} is not a valid URL.", "Use https://HOST:PORT.")
    path = parts.path.rstrip("/")
    if path and "://" not in server:
        raise UsageError(f"The server of {label} has a path but no scheme.", "Use https://HOST:PORT/PATH.")
    login = (unquote(parts.username or ""), unquote(parts.password or "")) if "@" in parts.netloc else None
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{path}", login


def _resolve_cluster(file: KubeconfigFile, name: str) -> ClusterEntry:
    """Return the cluster entry with its CA path resolved. Raises `UsageError` for conflicting settings."""
    cluster = file.clusters[name]
    label = f"Cluster {name} in {file.path}"
    if cluster.certificate_authority and cluster.certificate_authority_data:
        reason = f"{label} has both certificate-authority and certificate-authority-data."
        raise UsageError(reason, "Remove one of them.")
    if cluster.insecure_skip_tls_verify and (cluster.certificate_authority or cluster.certificate_authority_data):
        reason = f"{label} has both a certificate authority and insecure-skip-tls-verify."
        raise UsageError(reason, "Remove insecure-skip-tls-verify.")
    if cluster.tls_server_name and not is_valid_host(cluster.tls_server_name):
        raise UsageError(f"{label} has a tls-server-name that is not a valid host name.", FIX_KUBECONFIG_HINT)
    return replace(cluster, certificate_authority=_resolve_path(file, cluster.certificate_authority))


def _resolve_user(file: KubeconfigFile, name: str) -> UserEntry:
    """Return the user entry with its paths resolved. Raises `UsageError` for conflicting settings."""
    user = file.users[name]
    has_certificate = bool(user.client_certificate or user.client_certificate_data)
    has_key = bool(user.client_key or user.client_key_data)
    impersonated = user.as_uid or user.as_groups or user.as_user_extra
    for invalid, reason in (
        (user.token and (user.username or user.password), "both a token and a password"),
        (user.token_file and user.username, "both a tokenFile and a username"),
        (
            user.client_certificate and user.client_certificate_data,
            "both client-certificate and client-certificate-data",
        ),
        (has_certificate and user.client_key and user.client_key_data, "both client-key and client-key-data"),
        (has_certificate and not has_key, "a client-certificate without a client-key"),
        (user.exec and user.auth_provider, "both exec and auth-provider"),
        (impersonated and not user.as_user, "as-uid, as-groups or as-user-extra without `as`"),
    ):
        if invalid:
            raise UsageError(f"User {name} in {file.path} has {reason}.", FIX_KUBECONFIG_HINT)
    return replace(
        user,
        client_certificate=_resolve_path(file, user.client_certificate),
        client_key=_resolve_path(file, user.client_key),
        token_file=_resolve_path(file, user.token_file),
        exec=_resolve_exec(file, name, user.exec) if user.exec is not None else None,
    )


_INTERACTIVE_MODES = ("Never", "IfAvailable", "Always")
_EXEC_API_PREFIX = "client.authentication.k8s.io/"


def _resolve_exec(file: KubeconfigFile, user: str, spec: ExecConfig) -> ExecConfig:
    mode = spec.interactive_mode or ("IfAvailable" if spec.api_version == f"{_EXEC_API_PREFIX}v1beta1" else "")
    for invalid, reason in (
        (not spec.command, "has no command"),
        (
            spec.api_version not in (f"{_EXEC_API_PREFIX}v1", f"{_EXEC_API_PREFIX}v1beta1"),
            f"needs apiVersion {_EXEC_API_PREFIX}v1 or {_EXEC_API_PREFIX}v1beta1",
        ),
        (mode not in _INTERACTIVE_MODES, f"needs interactiveMode set to one of {', '.join(_INTERACTIVE_MODES)}"),
        (any(not variable.name for variable in spec.env), "has an env variable without a name"),
    ):
        if invalid:
            raise UsageError(f"The exec entry of user {user} in {file.path} {reason}.", FIX_KUBECONFIG_HINT)
    command = _resolve_path(file, spec.command) if os.sep in spec.command else spec.command
    return replace(spec, command=command, interactive_mode=mode)


def _resolve_path(file: KubeconfigFile, name: str) -> str:
    """Resolve a path relative to the kubeconfig file that contains it. An empty path stays empty."""
    if "\0" in name:
        raise UsageError(
            f"A path in {file.path} contains a null character.", "Put paths that contain \\ in single quotes."
        )
    return os.path.normpath(file.path.parent / name) if name else ""


def _build_context_hint(names: list[str]) -> str:
    if not names:
        return "No contexts are defined. Select another file with --kubeconfig."
    return f"Select one with --context: {', '.join(sorted(names))}."


def _load_in_cluster(context: str | None, namespace: str | None) -> ResolvedContext:
    if context:
        raise UsageError(f"Cannot use context {context}: no kubeconfig found.", "Set --kubeconfig.")
    default_namespace = os.environ.get("POD_NAMESPACE", "")
    if not default_namespace:
        with suppress(OSError):
            default_namespace = (SERVICE_ACCOUNT_DIR / "namespace").read_text().strip()
    default_namespace = default_namespace or "default"
    host, port = os.environ["KUBERNETES_SERVICE_HOST"], os.environ.get("KUBERNETES_SERVICE_PORT", "443")
    server = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
    cluster_context = ClusterContext(
        IN_CLUSTER_CONTEXT, IN_CLUSTER_CONTEXT, server, "service account", namespace or default_namespace
    )
    user = UserEntry(token_file=str(SERVICE_ACCOUNT_DIR / "token"))
    cluster = ClusterEntry(certificate_authority=str(SERVICE_ACCOUNT_DIR / "ca.crt"))
    return ResolvedContext(
        cluster_context, user, cluster, connection_flags=ConnectionFlags(namespace=default_namespace)
    )
