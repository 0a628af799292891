"""Ctrl-C while a command is still importing its modules."""

import subprocess
import sys

import pytest

INTERRUPT_IMPORT = """
import sys

class Descriptor:
    def __set_name__(self, owner, name):
        raise KeyboardInterrupt

class Interrupter:
    def find_spec(self, name, path=None, target=None):
        if name == "{module}":
            sys.meta_path.remove(self)
            {statement}

sys.meta_path.insert(0, Interrupter())
from zktui.__main__ import main
sys.exit(main())
"""


def run_interrupted(home, module, statement):
    environment = {"HOME": str(home), "KUBECONFIG": str(home / "missing")}
    command = [sys.executable, "-c", INTERRUPT_IMPORT.format(module=module, statement=statement), "status"]
    result = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    return result.returncode, result.stderr


def test_ctrl_c_during_datetime_import_does_not_crash_msgspec(tmp_path):
    assert run_interrupted(tmp_path, "datetime", "raise KeyboardInterrupt") == (130, "zktui: interrupted.\n")


@pytest.mark.parametrize("module", ["zktui.cli.main", "zktui.cli.bootstrap"])
def test_ctrl_c_while_a_class_is_created_is_no_internal_error(tmp_path, module):
    assert run_interrupted(tmp_path, module, "class Owner: field = Descriptor()") == (130, "zktui: interrupted.\n")
