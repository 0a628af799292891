"""What a new user types first: a wrong command, `help`, `version`, and a pod's name after `logs`."""

import pytest

from zktui import __version__
from zktui.cli import bootstrap
from zktui.cli.handlers import logs
from zktui.cli.main import main


def run_until_exit(capsys, command):
    with pytest.raises(SystemExit) as system_exit:
        main(command.split())
    printed = capsys.readouterr()
    return system_exit.value.code, printed.out + printed.err


@pytest.mark.parametrize(
    ("command", "suggestion"),
    [
        ("drain node-1 --ignore-daemonsets", "maintain"),
        ("--context prod stauts", "status"),
        ("Logs", "logs"),
        ("help drain", "maintain"),
        ("znode lss /", "ls"),
    ],
)
def test_unknown_command_gets_the_nearest(capsys, command, suggestion):
    code, text = run_until_exit(capsys, command)
    assert code == 2
    assert f"Did you mean '{suggestion}'? See " in text
    assert "rollout" not in text


@pytest.mark.parametrize("command", ["xyzzy", "znode drain"])
def test_command_like_no_other_gets_no_suggestion(capsys, command):
    code, text = run_until_exit(capsys, command)
    assert code == 2
    assert "unknown command" in text
    assert "Did you mean" not in text


@pytest.mark.parametrize(
    ("command", "start"),
    [
        ("help", "usage: zktui [COMMAND]"),
        ("help help", "usage: zktui [COMMAND]"),
        ("--context prod help", "usage: zktui [COMMAND]"),
        ("help znode ls", "usage: zktui znode ls"),
        ("version", f"zktui {__version__}"),
        ("-n help version", f"zktui {__version__}"),
        ("-n version status --help", "usage: zktui status"),
        ("maintain help --help", "usage: zktui maintain"),
    ],
)
def test_help_and_version_are_commands_only_in_the_place_of_one(capsys, command, start):
    code, text = run_until_exit(capsys, command)
    assert code == 0
    assert text.startswith(start)


def test_logs_takes_members_as_kubectl_does(monkeypatch):
    requests = []
    monkeypatch.setattr(logs, "run_logs", lambda session, request: requests.append(request))
    monkeypatch.setattr(bootstrap, "run_with_session", lambda settings, command, poll: command(None))

    main(["logs", "-f", "zk-0", "pod/zk-1", "--member", "2"])

    assert requests[0].members == ("zk-0", "zk-1", "2")
