"""The first process in a container's new namespaces. It mounts files, drops capabilities and execs the program.

`sandbox.py` runs this file as a script, so it imports nothing from zktui. Its arguments are the PID of the waiting
parent, a passwd file, argv[0], the program, and the program's arguments.
"""

import ctypes
import os
import signal
import sys
from pathlib import Path

PR_SET_PDEATHSIG = 1  # <sys/prctl.h>
PR_CAP_AMBIENT = 47
PR_CAP_AMBIENT_CLEAR_ALL = 4
MS_BIND = 4096  # <sys/mount.h>


def main(parent_pid: str, passwd: str, argv0: str, program: str, *args: str) -> None:
    libc = ctypes.CDLL(None, use_errno=True)
    libc.prctl(PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL), *[ctypes.c_ulong(0)] * 3)
    # /proc is still the host's here, so it shows the parent's host PID. Check that the parent outlived the prctl call.
    if Path("/proc/self/stat").read_text().rpartition(") ")[2].split()[1] != parent_pid:
        sys.exit("who waits for the container is gone")

    for source, target, fs_type, flags in (("proc", "/proc", b"proc", 0), (passwd, "/etc/passwd", None, MS_BIND)):
        if libc.mount(os.fsencode(source), os.fsencode(target), fs_type, ctypes.c_ulong(flags), None) != 0:
            sys.exit(f"{target} cannot be mounted: {os.strerror(ctypes.get_errno())}")

    libc.prctl(PR_CAP_AMBIENT, ctypes.c_ulong(PR_CAP_AMBIENT_CLEAR_ALL), *[ctypes.c_ulong(0)] * 3)
    os.execvp(program, [argv0, *args])  # noqa: S606 - the container's program


if __name__ == "__main__":
    main(*sys.argv[1:])
