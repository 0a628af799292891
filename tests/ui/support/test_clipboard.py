"""Copying with the desktop's program."""

import os
import sys
from unittest import mock

import pytest

from zktui.tui.support.clipboard import copy_to_desktop

TEXT = "--help $(reboot) é\n"


@pytest.mark.parametrize(
    ("platform", "variables", "programs"),
    [
        ("darwin", [], ["pbcopy"]),
        ("linux", ["WAYLAND_DISPLAY", "DISPLAY"], ["wl-copy"]),
        ("linux", ["DISPLAY"], ["xclip"]),
        ("linux", [], []),
        ("linux", ["DISPLAY", "SSH_CONNECTION"], []),
        ("darwin", ["SSH_TTY"], []),
    ],
)
def test_only_a_local_desktop_gets_the_text(tmp_path, platform, variables, programs):
    for name in ("pbcopy", "wl-copy", "xclip"):
        (tmp_path / name).write_text('#!/bin/sh\n/bin/cat >"$0.copied"\n')
        (tmp_path / name).chmod(0o755)
    environment = {"PATH": str(tmp_path), **dict.fromkeys(variables, "set")}

    with mock.patch.dict(os.environ, environment, clear=True), mock.patch.object(sys, "platform", platform):
        copy_to_desktop(TEXT)

    copied = {path.stem: path.read_text() for path in tmp_path.glob("*.copied")}
    assert copied == dict.fromkeys(programs, TEXT)
