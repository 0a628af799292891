"""The files of --exec, which lie beside the run's journal and are readable by their owner only.

`RUN.command` holds the command for a resume on this machine, because it never goes into the cluster. Each attempt has
an output file `RUN.NODE.ATTEMPT.log` and a status file `RUN.NODE.ATTEMPT.status`. Only the output outlasts a run that
is done.
"""

import contextlib
import hashlib
import os
import re
from pathlib import Path

from zktui.maintenance.model.options import ExecCommand
from zktui.util.atomic_file import write_atomically
from zktui.util.bounded_read import read_regular_file

MAX_NAME_LENGTH = 100
"""A node name can have 253 characters, and a whole file name only 255."""


def get_output_path(folder: Path, run_id: str, node: str, attempt: int) -> Path:
    """Return the path of one attempt's output under the state folder."""
    return folder / "runs" / f"{_to_file_name(run_id)}.{_to_file_name(node)}.{attempt}.log"


def get_status_path(output_path: Path) -> Path:
    return output_path.with_suffix(".status")


def _get_command_path(folder: Path, run_id: str) -> Path:
    return folder / "runs" / f"{_to_file_name(run_id)}.command"


def _to_file_name(name: str) -> str:
    """Return a name from the cluster in a form that is safe and unique within a file name."""
    safe = re.sub(r"[^A-Za-z0-9.-]", "_", name)[:MAX_NAME_LENGTH]
    if safe == name:
        return name
    digest = hashlib.sha256(os.fsencode(ascii(name))).hexdigest()
    return f"{safe}-{digest[:8]}"


def create_private_file(path: Path, flags: int = os.O_WRONLY) -> int:
    """Create the file with mode 0600 in place of any other, and return its descriptor. Raises OSError."""
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    path.unlink(missing_ok=True)
    return os.open(path, flags | os.O_CREAT | os.O_EXCL | os.O_APPEND, 0o600)


def save_command(folder: Path, run_id: str, command: ExecCommand) -> None:
    """Store the run's command for a later resume. Raises OSError."""
    path = _get_command_path(folder, run_id)
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    write_atomically(path, os.fsencode(command.template))


def load_command(folder: Path, run_id: str) -> ExecCommand:
    """Return the run's stored command. Its template is empty if this machine has none."""
    path = _get_command_path(folder, run_id)
    try:
        # In a shared state folder, another user's file must not become a command of this user.
        is_own = path.is_file() and path.stat().st_uid == os.getuid()
        return ExecCommand(os.fsdecode(read_regular_file(path)) if is_own else "")
    except OSError:
        return ExecCommand()


def remove_resume_files(folder: Path, run_id: str) -> None:
    """Remove the files that only a resume needs. Never raises."""
    with contextlib.suppress(OSError):
        _get_command_path(folder, run_id).unlink(missing_ok=True)
        for path in (folder / "runs").glob(f"{_to_file_name(run_id)}.*.status"):
            path.unlink()
