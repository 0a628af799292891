"""The user's kubeconfig: its files merged by kubectl's rules, and one context of them chosen and checked."""

from __future__ import annotations

import os
import re
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import unquote, urlsplit

import msgspec

from zktui.clients.kube.kubeconfig.schema import Cluster, Context, Exec, KubeFile, User, read
from zktui.clients.kube.net.hostname import is_host
from zktui.core.command_hints import ConnectionFlags
from zktui.core.interfaces import ClusterContext
from zktui.util.errors import UsageError

DEMO_CONTEXT = "zktui-demo"
IN_CLUSTER = "in-cluster"
SERVICE_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
CORRECT = "Correct the kubeconfig, or choose another context with --context."


@dataclass(frozen=True, slots=True)
class Chosen:
    """One context of the merged configuration, or the service account of the pod that this runs in.

    Paths in it are absolute, but for a plugin that is looked for in $PATH.
    """

    place: ClusterContext
    user: User = field(repr=False)
    cluster: Cluster = field(repr=False)
    file: Path | None = None
    """The one that the user's entry is from."""
    reach: ConnectionFlags = field(default_factory=ConnectionFlags)
    """What a command line needs to lead there from the shell that this was started in."""
    cluster_file: Path | None = None

    @property
    def user_entry(self) -> str:
        """For messages: `user NAME in FILE`."""
        return f"user {self.place.user}" + (f" in {self.file}" if self.file else "")

    @property
    def cluster_entry(self) -> str:
        return f"cluster {self.place.cluster}" + (f" in {self.cluster_file}" if self.cluster_file else "")

    @property
    def secure(self) -> bool:
        """Whether it is spoken to by TLS. Like kubectl, we tell nobody a credential in the clear."""
        return self.place.server.startswith("https://")


def choose(path: str | None, context: str | None, namespace: str | None) -> Chosen:
    """The context to use: from `path`, else $KUBECONFIG (several files are merged), else ~/.kube/config, else the
    service account of the pod that this runs in. Raises UsageError with what is wrong and which contexts there are.
    """
    usual = os.environ.get("KUBECONFIG") or "~/.kube/config"
    wanted = _files(path, whole=True) if path else _files(usual)
    found: list[KubeFile] = []
    for file in wanted:
        try:
            found.append(read(file))
        except FileNotFoundError:
            if path:
                raise _missing(file) from None
    in_pod = not path and bool(os.environ.get("KUBERNETES_SERVICE_HOST"))
    if found and not (in_pod and not any(file.contexts for file in found)):
        return _from_files(found, context, namespace, told=bool(path) and wanted != _files(usual))
    if in_pod:
        return _in_cluster(context, namespace)
    raise _missing(wanted[0] if wanted else Path(usual))


def _missing(file: Path) -> UsageError:
    return UsageError(
        f"There is no kubeconfig at {file}.",
        "Give one with --kubeconfig or $KUBECONFIG; or try `zktui demo`, which needs none.",
    )


def _files(wanted: str, *, whole: bool = False) -> list[Path]:
    """`whole`: it is one path if there is such a file, whatever signs are in it."""
    parts = [wanted] if whole and os.path.exists(wanted) else wanted.split(os.pathsep)  # noqa: PTH110
    # A user without a home is none who has made a mistake.
    return list(dict.fromkeys(Path(os.path.expanduser(part)).absolute() for part in parts if part))  # noqa: PTH111


def lasting(paths: str) -> bool:
    """Whether they can be read once more: what a shell passes by <(…) can't, and would make its reader wait."""
    return all(file.is_file() or not file.exists() for file in _files(paths, whole=True))


def _from_files(files: list[KubeFile], context: str | None, namespace: str | None, *, told: bool) -> Chosen:
    """`told`: a shell does not take these files by itself. For each name the first file that has it counts."""
    contexts: dict[str, Context] = {}
    for file in reversed(files):
        contexts.update(file.contexts)
    current = next((file.current for file in files if file.current), "")
    name = context or current
    if not name:
        raise UsageError("The kubeconfig has no current context.", _choose_from([*contexts]))
    if name not in contexts:
        which = f"no context named {name}" if context else f"a current context, {name}, that it does not hold"
        raise UsageError(f"The kubeconfig has {which}.", _choose_from([*contexts]))
    chosen = contexts[name]
    of_cluster = next((file for file in files if chosen.cluster in file.clusters), None)
    if of_cluster is None:
        why = f"Context {name} refers to cluster {chosen.cluster}, which the kubeconfig does not hold."
        raise UsageError(why, CORRECT)
    cluster = _cluster(of_cluster, chosen.cluster)
    server, login = _address(cluster.server, f"cluster {chosen.cluster} in {of_cluster.path}")
    of_user = next((file for file in files if chosen.user in file.users), None)
    user = _user(of_user, chosen.user) if of_user is not None else User()
    if login is not None:
        user = User(username=login[0], password=login[1], as_user=user.as_user)
    paths = os.pathsep.join(str(file.path) for file in files)
    own = chosen.namespace or "default"
    place = ClusterContext(
        context=name,
        cluster=chosen.cluster,
        server=server,
        user=chosen.user,
        namespace=namespace or own,
        kubeconfig=paths,
        demo=name == DEMO_CONTEXT,
        contexts=tuple(sorted(contexts)),
    )
    reach = ConnectionFlags("" if name == current else name, paths if told else "", own)
    found = Chosen(place, user, cluster, of_user.path if of_user is not None else None, reach, of_cluster.path)
    if found.secure and not can_log_in(user):
        missing = of_user is None and chosen.user
        why = "which the kubeconfig does not hold" if missing else "which has nothing to log in with"
        raise UsageError(f"Context {name} refers to user {chosen.user or '(none)'}, {why}.", CORRECT)
    return found


def can_log_in(user: User) -> bool:
    """Otherwise kubectl would ask for a name and a password."""
    certificate = user.client_certificate or user.client_certificate_data
    return bool(user.token or user.token_file or user.username or certificate or user.exec or user.auth_provider)


def _address(server: str, where: str) -> tuple[str, tuple[str, str] | None]:
    """The base URL without a slash at its end, and name and password if it holds some. Without a scheme it is http."""
    if not server:
        raise UsageError(f"There is no server for {where}.", CORRECT)
    if server.startswith(" ") or not server.isprintable():
        raise UsageError(
            f"The server of {where} is no address of an API server.", "Remove a space or a line break from it."
        )
    try:
        parts = urlsplit(server if "://" in server else f"http://{server}")
        host = parts.hostname if parts.port != 0 else None
    except ValueError:  # what stands for a port is none
        parts, host = urlsplit(""), None
    if parts.scheme not in ("http", "https") or not is_host(host or "") or re.search(r"[\s\\]", parts.netloc):
        raise UsageError(f"The server of {where} is no address of an API server.", "Write it as https://HOST:PORT.")
    path = parts.path.rstrip("/")
    if path and "://" not in server:
        raise UsageError(f"The server of {where} has a path, but no scheme.", "Write it as https://HOST:PORT/PATH.")
    login = (unquote(parts.username or ""), unquote(parts.password or "")) if "@" in parts.netloc else None
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{path}", login


def _cluster(file: KubeFile, name: str) -> Cluster:
    """The entry with its path resolved. Raises UsageError for what contradicts itself."""
    cluster = file.clusters[name]
    where = f"Cluster {name} in {file.path}"
    if cluster.certificate_authority and cluster.certificate_authority_data:
        why = f"{where} has both certificate-authority and certificate-authority-data."
        raise UsageError(why, "Remove one of them, as kubectl demands too.")
    if cluster.insecure_skip_tls_verify and (cluster.certificate_authority or cluster.certificate_authority_data):
        why = f"{where} names a certificate authority, and asks not to verify by insecure-skip-tls-verify."
        raise UsageError(why, "Remove insecure-skip-tls-verify, as kubectl demands too.")
    if cluster.tls_server_name and not is_host(cluster.tls_server_name):
        raise UsageError(f"{where} has a tls-server-name that is no host name.", CORRECT)
    return msgspec.structs.replace(cluster, certificate_authority=_path(file, cluster.certificate_authority))


def _user(file: KubeFile, name: str) -> User:
    """The entry with its paths resolved. Raises UsageError for what contradicts itself."""
    user = file.users[name]
    certificate = bool(user.client_certificate or user.client_certificate_data)
    key = bool(user.client_key or user.client_key_data)
    impersonated = user.as_uid or user.as_groups or user.as_user_extra
    for wrong, why in (
        (user.token and (user.username or user.password), "both a token and a password"),
        (user.token_file and user.username, "both a tokenFile and a username"),
        (user.client_certificate and user.client_certificate_data, "client-certificate and client-certificate-data"),
        (certificate and user.client_key and user.client_key_data, "both client-key and client-key-data"),
        (certificate and not key, "a client-certificate without a client-key"),
        (user.exec and user.auth_provider, "both exec and auth-provider"),
        (impersonated and not user.as_user, "as-uid, as-groups or as-user-extra without `as`"),
    ):
        if wrong:
            raise UsageError(f"User {name} in {file.path} has {why}.", "Correct it: kubectl does not take it either.")
    return msgspec.structs.replace(
        user,
        client_certificate=_path(file, user.client_certificate),
        client_key=_path(file, user.client_key),
        token_file=_path(file, user.token_file),
        exec=_plugin(file, name, user.exec) if user.exec is not None else None,
    )


_MODES = ("Never", "IfAvailable", "Always")
_API = "client.authentication.k8s.io/"


def _plugin(file: KubeFile, user: str, spec: Exec) -> Exec:
    mode = spec.interactive_mode or ("IfAvailable" if spec.api_version == f"{_API}v1beta1" else "")
    for wrong, why in (
        (not spec.command, "names no command"),
        (spec.api_version not in (f"{_API}v1", f"{_API}v1beta1"), f"needs the apiVersion {_API}v1 or {_API}v1beta1"),
        (mode not in _MODES, f"needs an interactiveMode: {', '.join(_MODES)}"),
        (any(not variable.name for variable in spec.env), "has a variable without a name in env"),
    ):
        if wrong:
            raise UsageError(f"The exec entry of user {user} in {file.path} {why}.", CORRECT)
    command = _path(file, spec.command) if os.sep in spec.command else spec.command
    return msgspec.structs.replace(spec, command=command, interactive_mode=mode)


def _path(file: KubeFile, name: str) -> str:
    """A relative one starts at the file that names it."""
    if "\0" in name:
        raise UsageError(f"A path in {file.path} has a null character.", "Put a path with \\ in single quotes.")
    return os.path.normpath(file.path.parent / name) if name else ""


def _choose_from(names: list[str]) -> str:
    if not names:
        return "It holds no contexts at all: choose another file with --kubeconfig."
    return f"Choose one with --context: {', '.join(sorted(names))}."


def _in_cluster(context: str | None, namespace: str | None) -> Chosen:
    if context:
        raise UsageError(f"There is no kubeconfig, so no context {context}.", "Give one with --kubeconfig.")
    own = os.environ.get("POD_NAMESPACE", "")
    if not own:
        with suppress(OSError):
            own = (SERVICE_ACCOUNT / "namespace").read_text().strip()
    own = own or "default"
    host, port = os.environ["KUBERNETES_SERVICE_HOST"], os.environ.get("KUBERNETES_SERVICE_PORT", "443")
    server = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
    place = ClusterContext(IN_CLUSTER, IN_CLUSTER, server, "service account", namespace or own)
    user = User(token_file=str(SERVICE_ACCOUNT / "token"))
    cluster = Cluster(certificate_authority=str(SERVICE_ACCOUNT / "ca.crt"))
    return Chosen(place, user, cluster, reach=ConnectionFlags(namespace=own))
