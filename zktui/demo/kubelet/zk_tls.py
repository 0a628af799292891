"""What a server that speaks TLS needs beside its zoo.cfg: certificates, and a class that its Netty asks for.

On a real cluster a Secret holds key store and trust store. Where a pod has no such file they are made as its server
starts, all by one authority, under the names that zoo.cfg has for them and as PEM, whatever those end in. Who copies a
server's key store out of its container can be its client, as there.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path

from zktui.demo.certificates import Authority

KEYS, TRUST = "keyStore.location", "trustStore.location"
MADE = "made when the server started\n"
"""The first line of such a file, which PEM allows: the next start replaces it."""
EPOLL = "io/netty/channel/epoll/Epoll"

Settings = Sequence[tuple[str, str]]


def with_certificates(
    settings: Settings, inside: Callable[[str], Path], authority: Authority, names: Sequence[str]
) -> Settings:
    """The settings with the places here of what they name; what is not there is made.

    ``inside`` tells where a path of the container is here; ``names`` are the server's.
    """
    ours: dict[str, Path] = {}
    for key, value in settings:
        if not key.endswith((KEYS, TRUST)):
            continue
        path = inside(value)
        if path.is_file() and not path.read_bytes().startswith(MADE.encode()):
            continue
        path.parent.mkdir(parents=True, exist_ok=True)
        if key.endswith(KEYS):
            issued = authority.issue(names)
            path.write_text(MADE + issued.certificate + issued.key)
        else:
            path.write_text(MADE + authority.certificate)
        ours[key.removesuffix("location")] = path
    kept = [pair for pair in settings if not any(pair[0].startswith(store) for store in ours)]
    made = [pair for store, path in ours.items() for pair in ((f"{store}location", str(path)), (f"{store}type", "PEM"))]
    return [*kept, *made]


def without_epoll(folder: Path) -> Path:
    """A folder for the end of a class path, with a class that says that Netty's native transport is not there.

    ZooKeeper asks for it before it serves by TLS, and fails where nobody answers; what Maven copied for us has neither.
    """
    classes = folder / "classes"
    file = classes / f"{EPOLL}.class"
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(_epoll_class())
    return classes


def _epoll_class() -> bytes:
    """``public final class Epoll { public static boolean isAvailable() { return false; } }``, compiled for Java 8."""

    def text(word: str) -> bytes:
        return b"\x01" + len(word).to_bytes(2, "big") + word.encode()

    def numbers(*values: int) -> bytes:
        return b"".join(value.to_bytes(2, "big") for value in values)

    pool = [
        *(text(EPOLL), b"\x07" + numbers(1), text("java/lang/Object"), b"\x07" + numbers(3)),
        *(text("isAvailable"), text("()Z"), text("Code")),
    ]
    body = numbers(1, 0) + b"\x00\x00\x00\x02" + b"\x03\xac" + numbers(0, 0)  # iconst_0, ireturn
    method = numbers(0x0009, 5, 6, 1, 7) + len(body).to_bytes(4, "big") + body
    head = b"\xca\xfe\xba\xbe" + numbers(0, 52, len(pool) + 1) + b"".join(pool)
    return head + numbers(0x0031, 2, 4, 0, 0, 1) + method + numbers(0)
