"""Tests that msgspec decoders can be created from many threads at once."""

import re
import subprocess
import sys
from pathlib import Path

import zktui.clients.kube

CONCURRENT_DECODE_SCRIPT = """
import sys, threading
from zktui.clients.kube.codec import structs

sys.setswitchinterval(1e-6)
KINDS = (structs.Pod, structs.Node, structs.StatefulSet, structs.PodDisruptionBudget, structs.KubeObject)
OWNED_OBJECT = b'{"metadata": {"name": "a", "ownerReferences": [{"kind": "b"}]}}'
barrier = threading.Barrier(2 * len(KINDS))
names = []

def decode_page(kind):
    barrier.wait()
    decoder = structs.get_decoder(structs.ListPage[kind])
    names.append(decoder.decode(b'{"items": [' + OWNED_OBJECT + b']}').items[0].metadata.name)

threads = [threading.Thread(target=decode_page, args=(kind,)) for kind in KINDS * 2]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
print(len(names))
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
