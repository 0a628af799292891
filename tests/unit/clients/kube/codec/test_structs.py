"""Tests that msgspec decoders can be created from many threads at once."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import zktui.clients.kube

CONCURRENT_DECODE_SCRIPT = """
import sys, threading
from zktui.clients.kube.codec import structs

sys.setswitchinterval(1e-6)
KINDS = (structs.Pod, structs.Node, structs.StatefulSet, structs.Budget, structs.Object)
OWNED = b'{"metadata": {"name": "a", "ownerReferences": [{"kind": "b"}]}}'
together = threading.Barrier(2 * len(KINDS))
read = []

def list_them(kind):
    together.wait()
    read.append(structs.decoder(structs.Page[kind]).decode(b'{"items": [' + OWNED + b']}').items[0].metadata.name)

threads = [threading.Thread(target=list_them, args=(kind,)) for kind in KINDS * 2]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
print(len(read))
"""


def test_concurrent_decoder_creation_does_not_crash() -> None:
    """Each attempt needs a new process, because msgspec analyzes a struct only once.

    Without the lock, two out of three attempts end with SIGSEGV.
    """
    for _ in range(6):
        result = subprocess.run(
            [sys.executable, "-c", CONCURRENT_DECODE_SCRIPT], capture_output=True, text=True, check=False
        )
        assert (result.returncode, result.stdout) == (0, "10\n"), result


def test_only_structs_module_creates_decoders() -> None:
    folder = Path(zktui.clients.kube.__file__).parent
    modules = [path.name for path in folder.rglob("*.py") if re.search(r"json\.(Decoder|decode)\(", path.read_text())]
    assert modules == ["structs.py"]
