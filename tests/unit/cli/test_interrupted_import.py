"""Ctrl-C while a command is still importing its modules."""

import subprocess
import sys

INTERRUPT_DATETIME_IMPORT = """
import sys

class Interrupter:
    def find_spec(self, name, path=None, target=None):
        if name == "datetime":
            sys.meta_path.remove(self)
            raise KeyboardInterrupt

sys.meta_path.insert(0, Interrupter())
from zktui.__main__ import main
sys.exit(main())
"""


def test_ctrl_c_during_datetime_import_does_not_crash_msgspec(tmp_path):
    environment = {"HOME": str(tmp_path), "KUBECONFIG": str(tmp_path / "missing")}
    command = [sys.executable, "-c", INTERRUPT_DATETIME_IMPORT, "status"]
    result = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 130, result.stderr
