"""Read a server's quorum TLS settings and certificates by `pods/exec`.

No key and no password leaves the pod. Every command that opens a file ends in a filter that passes only named settings
or complete certificates, and a password reaches openssl through a pipe or a file. No command starts a JVM or opens a
connection. The commands need only the options that GNU and BusyBox share.

The commands are started in three rounds, whatever they find, so that `check` can add them to its own three execs.
"""

import asyncio
import re
import shlex
from collections.abc import Iterator
from pathlib import PurePosixPath

from msgspec import Struct

from zktui.core.inspection.member_storage import NO_EXEC_REASON
from zktui.core.inspection.x509 import Certificate, build_chain, parse_certificate
from zktui.core.interfaces import ExecResult, PodExecutor, Rejection, Success, failure_reason
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.config_file import SEPARATOR_PATTERN
from zktui.core.zookeeper.processes import SERVER_MAIN_CLASSES
from zktui.util.java_properties import parse_properties

EXEC_TIMEOUT = 5.0
"""The time limit in seconds for each command."""
MAX_CANDIDATES = 3
"""At most this many configuration files, and this many mounted certificates, are considered in one pod."""

_MAIN_CLASS_PATTERN = f"({'|'.join(SERVER_MAIN_CLASSES)}) +([^ ]+)"
_KEY_STORE_PATTERN = r"ssl\.quorum\.keyStore\.(location|passwordPath)"
_PROPERTY_PATTERN = rf"-Dzookeeper\.{_KEY_STORE_PATTERN}=([^ ]+)"
_SETTING_PATTERN = rf"^[[:space:]]*(sslQuorum|{_KEY_STORE_PATTERN})[[:space:]=:]"
_PEM_BEGIN = "-----BEGINCERTIFICATE-----"
_PEM_END = "-----ENDCERTIFICATE-----"

# A whole command line must stay in the pod, because it can hold a password.
GREP_ARGUMENTS_SCRIPT = r"""cat /proc/[0-9]*/cmdline | tr '\0' ' ' | grep -a -o -E -e "$1" """
_CERTIFICATE_FILTER = rf"""tr -d ' \t\r\n' | grep -a -o -E -e '{_PEM_BEGIN}[A-Za-z0-9+/=]+{_PEM_END}'"""
_FILE_SEPARATOR = "#"
_READ_FILE_FUNCTION = (
    f"""f() {{ echo '{_FILE_SEPARATOR}'; ls -d "$1" 2>/dev/null && """
    f"""{{ stat -L -c %Y "$1" 2>/dev/null; cat "$1" | {_CERTIFICATE_FILTER}; }}; }}"""
)
"""Prints the separator and, if the file exists, its name, its modification time and its certificates in PEM."""
# `p` prints the key store's password, for `openssl -passin stdin`. The last value wins, zoo.cfg overrides a system
# property, and the default is empty. Older keytools encrypt with RC2, which OpenSSL 3 reads only with -legacy.
_READ_PKCS12_SCRIPT = (
    r"""p() { { echo; cat /proc/[0-9]*/cmdline "$1" | tr '\0' '\n' | sed -n -E """
    rf"""-e 's/^(-Dzookeeper\.|[[:space:]]*)ssl\.quorum\.keyStore\.password{SEPARATOR_PATTERN}//p'; """
    r"""} | tail -n 1 | sed -E -e 's/[[:space:]]+$//' -e 's/\\(.)/\1/g'; }; """
    f"""o() {{ openssl pkcs12 "$@" | {_CERTIFICATE_FILTER}; }}; """
    """p "$3" | o -in "$1" -passin "$2" -nokeys || p "$3" | o -in "$1" -passin "$2" -nokeys -legacy"""
)


class KeyStoreReadError(Exception):
    """Something in the pod cannot be read. The message is the reason."""


class QuorumTlsSettings(Struct, frozen=True):
    """The settings of a server that has `sslQuorum=true`. A path is empty if it is not set."""

    config_file: str
    key_store: str
    password_file: str


class CertificateExpiry(Struct, frozen=True):
    """The expiry date of the certificate in a file. Times are seconds since the epoch."""

    path: str
    not_after: float
    modified: float | None
    """The file's modification time, or None if it cannot be read."""
    is_self_signed: bool = False


class KeyStoreReader:
    """Reads the TLS settings and certificates of one member by running commands in its container."""

    def __init__(self, executor: PodExecutor, pod: Pod, container: str) -> None:
        self._executor = executor
        self._pod = pod
        self._container = container

    async def read_settings(self) -> QuorumTlsSettings | None:
        """Return the settings, or None if `sslQuorum` is off. Raise `KeyStoreReadError` if that is unknown."""
        arguments = await self._run_script(GREP_ARGUMENTS_SCRIPT, f"{_MAIN_CLASS_PATTERN}|{_PROPERTY_PATTERN}")
        # A wrapper script's command line can name the main class too, with a variable in place of the file.
        configs = dict.fromkeys(
            _as_operand(path) for _, path in re.findall(_MAIN_CLASS_PATTERN, arguments.stdout.replace("\n", " "))
        )
        candidates = list(configs)[:MAX_CANDIDATES]
        searches = (self._run("grep", "-a", "-E", "-e", _SETTING_PATTERN, config) for config in candidates)
        outputs = await asyncio.gather(*searches)

        reason = _missing_tool_reason(arguments) or "no server process names a configuration file"
        for config, lines in zip(candidates, outputs, strict=True):
            if lines.exit_code <= 1:  # grep exits with 1 if nothing matches.
                return self._parse_settings(config, lines.stdout, arguments.stdout)
            reason = f"{config} cannot be read"
        raise KeyStoreReadError(reason)

    def _parse_settings(self, config_file: str, config_lines: str, arguments: str) -> QuorumTlsSettings | None:
        """Combine the system properties with the configuration file, which overrides them."""
        # JAVA_TOOL_OPTIONS sets properties without showing on the command line.
        words: list[str] = []
        for container in self._pod.spec.containers:
            if container.name == self._container:
                for _, value in container.env:
                    words += value.split()
        words += arguments.split()

        settings = dict(re.findall(_PROPERTY_PATTERN, " ".join(words)))
        for key, value in parse_properties(config_lines).items():
            settings[key.removeprefix("ssl.quorum.keyStore.")] = value
        if settings.get("sslQuorum", "").lower() != "true":
            return None
        return QuorumTlsSettings(
            config_file=config_file,
            key_store=_as_operand(settings.get("location", "")),
            password_file=settings.get("passwordPath", ""),
        )

    async def read_expiry(self, tls: QuorumTlsSettings) -> CertificateExpiry:
        """Read the key store, or else a mounted certificate. Raise `KeyStoreReadError` if neither can be read.

        The key store is tried as both PEM and PKCS12, because charts give it any name, such as `*.jks`.
        """
        key_store_dir = PurePosixPath(tls.key_store).parent
        candidates = list(dict.fromkeys(self._list_candidates(key_store_dir)))
        source = f"file:{tls.password_file}" if tls.password_file else "stdin"
        files, pkcs12 = await asyncio.gather(
            self._read_files([tls.key_store, *candidates]),
            self._run_script(_READ_PKCS12_SCRIPT, tls.key_store, source, tls.config_file),
        )

        key_store = files.get(tls.key_store, "")
        if certificates := _parse_certificates(key_store) or _parse_certificates(pkcs12.stdout):
            chain = build_chain(certificates)
            not_after = min(certificate.not_after for certificate in chain)
            return CertificateExpiry(tls.key_store, not_after, _parse_modified(key_store), chain[0].is_self_signed)

        likely = _select_mounted([path for path in candidates if path in files], key_store_dir)
        leaves = (_parse_leaf(path, files[path]) for path in likely)
        if mounted := [expiry for expiry in leaves if expiry is not None]:
            return min(mounted, key=lambda expiry: (expiry.is_self_signed, expiry.not_after))

        if tls.key_store:
            reason = _missing_tool_reason(pkcs12) or f"{tls.key_store} cannot be read as PEM or PKCS12"
        else:
            reason = "ssl.quorum.keyStore.location is not set"
        raise KeyStoreReadError(f"{reason}, and no tls.crt or {self._pod.name}.crt is mounted")

    async def _read_files(self, paths: list[str]) -> dict[str, str]:
        """Return the output of `_READ_FILE_FUNCTION` for each file that exists."""
        calls = [f"f {shlex.quote(path)}" for path in paths]
        result = await self._run_script("; ".join((_READ_FILE_FUNCTION, *calls)))
        outputs = re.split(rf"(?m)^{_FILE_SEPARATOR}\n", result.stdout)[1:]
        return {path: output for path, output in zip(paths, outputs, strict=False) if output}

    def _list_candidates(self, key_store_dir: PurePosixPath) -> Iterator[str]:
        names = (f"{self._pod.name}.crt", "tls.crt")
        mounts = [PurePosixPath(path) for _, path in self._pod.spec.get_mounts(self._container)]
        for mount in (key_store_dir, *mounts):
            files = [mount] if mount.name in names else [mount / name for name in names]  # subPath mounts one file
            yield from (_as_operand(str(file)) for file in files)

    async def _run_script(self, script: str, *arguments: str) -> ExecResult:
        return await self._run("sh", "-c", script, "zktui", *arguments)

    async def _run(self, *command: str) -> ExecResult:
        reply = await self._executor.run(self._pod.key, self._container, command, timeout=EXEC_TIMEOUT)
        if isinstance(reply, Success):
            return reply.value
        if isinstance(reply, Rejection) and reply.is_forbidden:
            raise KeyStoreReadError(NO_EXEC_REASON)
        reason = failure_reason(reply)
        if "executable file not found" in reason:
            reason = f"the container has no {command[0]}"
        raise KeyStoreReadError(reason)


def _as_operand(path: str) -> str:
    """Keep a relative path from being taken for an option."""
    return path if not path or path.startswith(("/", "./")) else f"./{path}"


def _missing_tool_reason(result: ExecResult) -> str:
    match = re.search(r"(\w+): (?:command )?not found", result.stderr)
    return f"the container has no {match[1]}" if match else ""


def _select_mounted(paths: list[str], key_store_dir: PurePosixPath) -> list[str]:
    """Return the mounted certificates that are most likely the quorum's: a pod can also have one for clients."""

    def rank(path: str) -> tuple[bool, ...]:
        file = PurePosixPath(path)
        return "quorum" in path, file.parent == key_store_dir, file.name != "tls.crt", "client" not in path

    best_rank = max(map(rank, paths), default=None)
    return [path for path in paths if rank(path) == best_rank][:MAX_CANDIDATES]


def _parse_leaf(path: str, output: str) -> CertificateExpiry | None:
    certificates = _parse_certificates(output)
    if not certificates:
        return None
    leaf = build_chain(certificates)[0]
    return CertificateExpiry(path, leaf.not_after, _parse_modified(output), leaf.is_self_signed)


def _parse_modified(output: str) -> float | None:
    match = re.search(r"^\d+$", output, re.MULTILINE)
    return int(match[0]) if match else None


def _parse_certificates(output: str) -> list[Certificate]:
    """Parse the certificates in the output. Return an empty list if any is malformed, since it may be the leaf."""
    try:
        return [parse_certificate(body) for body in re.findall(f"{_PEM_BEGIN}([^-]+){_PEM_END}", output)]
    except ValueError:
        return []
