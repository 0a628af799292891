"""The extra files that a TLS server needs: certificates, and a stub for a class that Netty looks up.

On a real cluster, a Secret holds the key store and the trust store. If a pod lacks these files, they are generated when
its server starts, all from one CA. They are written as PEM to the paths in zoo.cfg, whatever the file extension. As on
a real cluster, a key store that is copied out of a container works as a client certificate.
"""

from collections.abc import Callable, Sequence
from pathlib import Path

from zktui.demo.certificates import CertificateAuthority

KEY_STORE_SUFFIX = "keyStore.location"
TRUST_STORE_SUFFIX = "trustStore.location"
GENERATED_MARKER = "made when the server started\n"
"""The first line of a generated store, which PEM allows. The next start replaces a file that has it."""
EPOLL_CLASS_NAME = "io/netty/channel/epoll/Epoll"

Settings = Sequence[tuple[str, str]]


def provision_certificates(
    settings: Settings, to_host_path: Callable[[str], Path], authority: CertificateAuthority, hostnames: Sequence[str]
) -> Settings:
    """Generate the missing key and trust stores, and return the settings with the host paths of those stores.

    `to_host_path` maps a container path to the host. `hostnames` are the names for the server's certificate.
    """
    generated: dict[str, Path] = {}
    for key, value in settings:
        if not key.endswith((KEY_STORE_SUFFIX, TRUST_STORE_SUFFIX)):
            continue
        path = to_host_path(value)
        if path.is_file() and not path.read_bytes().startswith(GENERATED_MARKER.encode()):
            continue
        path.parent.mkdir(parents=True, exist_ok=True)
        if key.endswith(KEY_STORE_SUFFIX):
            issued = authority.issue(hostnames)
            path.write_text(GENERATED_MARKER + issued.certificate + issued.key)
        else:
            path.write_text(GENERATED_MARKER + authority.certificate)
        generated[key.removesuffix("location")] = path

    prefixes = tuple(generated)
    result = [(key, value) for key, value in settings if not key.startswith(prefixes)]
    for prefix, path in generated.items():
        result.append((f"{prefix}location", str(path)))
        result.append((f"{prefix}type", "PEM"))
    return result


def write_epoll_stub(private_dir: Path) -> Path:
    """Write a class that reports Netty's native transport as unavailable, and return its class path directory.

    ZooKeeper looks up this class before it serves TLS, and fails if it is missing. The Maven cache has neither the
    class nor the transport. The directory belongs at the end of the class path.
    """
    classes = private_dir / "classes"
    file = classes / f"{EPOLL_CLASS_NAME}.class"
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(_assemble_epoll_class())
    return classes


def _assemble_epoll_class() -> bytes:
    """Return `public final class Epoll { public static boolean isAvailable() { return false; } }` for Java 8."""

    def encode_utf8(text: str) -> bytes:
        return b"\x01" + len(text).to_bytes(2, "big") + text.encode()

    def encode_u2(*values: int) -> bytes:
        return b"".join(value.to_bytes(2, "big") for value in values)

    constant_pool = [
        *(encode_utf8(EPOLL_CLASS_NAME), b"\x07" + encode_u2(1)),
        *(encode_utf8("java/lang/Object"), b"\x07" + encode_u2(3)),
        *(encode_utf8("isAvailable"), encode_utf8("()Z"), encode_utf8("Code")),
    ]
    code = encode_u2(1, 0) + b"\x00\x00\x00\x02" + b"\x03\xac" + encode_u2(0, 0)  # iconst_0, ireturn
    method = encode_u2(0x0009, 5, 6, 1, 7) + len(code).to_bytes(4, "big") + code
    header = b"\xca\xfe\xba\xbe" + encode_u2(0, 52, len(constant_pool) + 1) + b"".join(constant_pool)
    return header + encode_u2(0x0031, 2, 4, 0, 0, 1) + method + encode_u2(0)
