"""What `zktui demo` and the Makefile's installer do on a machine that lacks programs."""

import io
import os
import sys

import pytest

from scripts import install_packages
from zktui.cli import main as cli
from zktui.demo import __main__ as demo
from zktui.demo.kubelet import zk_distribution

PACKAGES = "default-jre-headless maven tmux procps"


class Keyboard(io.StringIO):
    def isatty(self):
        return True


def write_program(path, script):
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


@pytest.fixture(autouse=True)
def calls(tmp_path, monkeypatch):
    """Leave only a fake apt-get and sudo on the PATH, and return the file that logs their calls."""
    archive = tmp_path / "archive"
    archive.mkdir()
    for name in ("java", "mvn", *install_packages.TEST_PROGRAMS):
        write_program(archive / name, """echo 'version "17"'""")
    log = tmp_path / "calls"
    write_program(tmp_path / "apt-get", f'echo "$*" >>{log}; [ "$2" = install ] && /bin/cp {archive}/* {tmp_path}')
    write_program(tmp_path / "sudo", f'echo sudo >>{log}; "$@"')

    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.delenv("JAVA_HOME", raising=False)
    monkeypatch.delenv("ZOOKEEPER_HOME", raising=False)
    monkeypatch.setattr(zk_distribution, "SYSTEM_INSTALL_DIRS", ())
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    return log


def test_root_installs_everything_with_one_command_and_the_next_run_is_quiet(calls, capsys):
    assert install_packages.main("test") == 0
    _update, install = calls.read_text().splitlines()
    assert install.endswith(PACKAGES)
    assert f"  apt-get {install}\n" in capsys.readouterr().err

    assert install_packages.main("test") == 0
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize("answer", ["\n", "Yes\n"])
def test_user_installs_with_sudo_after_agreeing(calls, monkeypatch, answer):
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(sys, "stdin", Keyboard(answer))
    assert install_packages.main("demo") == 0
    assert calls.read_text().startswith("sudo\n")
    assert calls.read_text().endswith("default-jre-headless maven\n")


@pytest.mark.parametrize(("stream", "answer"), [(Keyboard, "n\n"), (Keyboard, ""), (io.StringIO, "y\n")])
def test_sudo_is_not_used_without_agreement_on_a_terminal(calls, monkeypatch, capsys, stream, answer):
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(sys, "stdin", stream(answer))
    assert install_packages.main("test") == 2
    assert not calls.exists()
    assert capsys.readouterr().err.endswith(f"sudo apt-get install {PACKAGES}\n")


def test_without_apt_get_one_message_names_everything(tmp_path, capsys):
    (tmp_path / "apt-get").unlink()
    assert install_packages.main("test") == 2
    message = capsys.readouterr().err
    assert all(f"\n  - {name}" in message for name in ("Java", "Maven", "tmux"))


def test_demo_names_java_and_maven_together_and_installs_nothing(calls, capsys):
    assert demo.main(["--serve"]) == 2
    assert capsys.readouterr().err.endswith("apt-get install default-jre-headless maven\n")
    assert not calls.exists()


@pytest.mark.parametrize(
    ("main", "arguments"), [(install_packages.main, "demo"), (demo.main, ["--prepare"]), (cli.main, ["demo"])]
)
def test_macos_is_refused_before_anything_is_asked_for(monkeypatch, capsys, main, arguments):
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "darwin")
        assert main(arguments) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert "needs Linux" in line


def test_windows_is_pointed_to_wsl(monkeypatch, capsys):
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "win32")
        assert cli.main(["status"]) == 2
    assert "WSL" in capsys.readouterr().err
