"""Machine-wide resources that clusters with real nodes share: subnets and kernel settings.

A registry in ``/run`` records each cluster's subnet and the process that started it. Concurrent runs therefore never
use the same subnet, and the leftovers of a killed run can be found in any directory. The kernel settings are restored
when the last cluster stops.
"""

import fcntl
import json
import os
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path

from tests.e2e import network
from tests.e2e.network import ClusterNetwork
from tests.e2e.process_registry import ProcessRecord, ProcessRegistry

RESERVATIONS_DIR = Path("/run/zktui-e2e")
KERNEL_SETTINGS = tuple(
    f"/proc/sys/{name}"
    for name in (
        *("vm/overcommit_memory", "vm/panic_on_oom", "kernel/panic", "kernel/panic_on_oops"),
        *("kernel/keys/root_maxkeys", "kernel/keys/root_maxbytes"),
    )
)
"""The sysctls that the kubelet sets (in its container manager's setupKernelTunables). They are not namespaced."""

INOTIFY_SETTING = "/proc/sys/fs/inotify/max_user_instances"
MIN_INOTIFY_INSTANCES = 1024
"""Each node uses nine instances. Three clusters of four nodes exhaust the default of 128, and a kubelet then exits."""


@dataclass(frozen=True)
class Reservation:
    """One cluster's entry in the machine-wide registry."""

    net: ClusterNetwork
    folder: Path
    owner: ProcessRecord
    persistent: bool
    """Whether the cluster is meant to outlive the process that started it."""

    @property
    def is_abandoned(self) -> bool:
        """Whether no process is left that would stop the cluster."""
        if self.owner.is_alive():
            return False
        return not self.persistent or not any(process.is_alive() for process in ProcessRegistry(self.folder).processes)


def reserve(folder: Path, *, persistent: bool) -> ClusterNetwork:
    """Reserve a subnet for the cluster in `folder`. The first reservation saves the kernel settings.

    Raises RuntimeError if no subnet is free.
    """
    with _lock_reservations():
        existing = list_reservations()
        if not existing:
            _write_json(
                _get_saved_settings_path(),
                {path: _read_setting(path) for path in (*KERNEL_SETTINGS, INOTIFY_SETTING) if Path(path).exists()},
            )
            if int(_read_setting(INOTIFY_SETTING)) < MIN_INOTIFY_INSTANCES:
                Path(INOTIFY_SETTING).write_text(str(MIN_INOTIFY_INSTANCES))
        net = network.find_free_network({reservation.net.index for reservation in existing})
        record = {
            "folder": str(folder),
            "starter": asdict(ProcessRecord.from_pid("starter", os.getpid())),
            "kept": persistent,
        }
        _write_json(RESERVATIONS_DIR / f"{net.index}.json", record)
        return net


def release(net: ClusterNetwork) -> None:
    """Release the subnet. Releasing the last one restores the saved kernel settings. Idempotent."""
    with _lock_reservations():
        (RESERVATIONS_DIR / f"{net.index}.json").unlink(missing_ok=True)
        if not list_reservations() and _get_saved_settings_path().exists():
            for path, value in json.loads(_get_saved_settings_path().read_text()).items():
                if _read_setting(path) != value:
                    Path(path).write_text(value)
            _get_saved_settings_path().unlink()


def list_reservations() -> list[Reservation]:
    reservations: list[Reservation] = []
    for path in sorted(RESERVATIONS_DIR.glob("[0-9]*.json")):
        record = json.loads(path.read_text())
        owner = ProcessRecord(**record["starter"])
        reservations.append(Reservation(ClusterNetwork(int(path.stem)), Path(record["folder"]), owner, record["kept"]))
    return reservations


def _get_saved_settings_path() -> Path:
    return RESERVATIONS_DIR / "kernel.json"


def _write_json(path: Path, content: object) -> None:
    """Write the file atomically."""
    temp_path = path.with_suffix(".new")
    temp_path.write_text(json.dumps(content))
    temp_path.replace(path)


def _read_setting(path: str) -> str:
    return Path(path).read_text().strip()


@contextmanager
def _lock_reservations() -> Generator[None]:
    RESERVATIONS_DIR.mkdir(mode=0o700, exist_ok=True)
    with (RESERVATIONS_DIR / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield
