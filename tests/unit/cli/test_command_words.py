"""What a new user types first: a wrong command, `help`, `version`, and a pod's name after `logs`."""

import pytest

from zktui import __version__
from zktui.cli.commands import logs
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
        ("ls /brokers", "znode ls"),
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
    monkeypatch.setattr(logs, "run_with_session", lambda settings, command, poll: command(None))

    main(["logs", "-f", "zk-0", "pod/zk-1", "--member", "2"])

    assert requests[0].members == ("zk-0", "zk-1", "2")


@pytest.fixture
def parse(monkeypatch):
    """Return a function that runs a command line up to its handler, and returns the parsed arguments."""
    parsed = []
    monkeypatch.setattr("zktui.cli.main._dispatch", lambda args: parsed.append(vars(args)) or 0)

    def parse(command):
        assert main(command.split()) == 0
        return parsed.pop()

    return parse


@pytest.mark.parametrize(
    ("leading", "usual"),
    [
        ("-o json status", "status -o json"),
        ("--output=json -n kafka status", "status -n kafka -o json"),
        ("-An kafka -ojson status", "status -A -n kafka -o json"),
        ("-o text status -o json", "status -o json"),
        ("--theme nord --explain status", "--theme nord status --explain"),
        ("-ojson rollout status", "rollout status -o json"),
        ("-o json znode -n kafka -l ls /a", "znode ls /a -l -o json -n kafka"),
        ("-l znode ls", "znode ls / -l"),
        ("-l status maintain --plan", "maintain --plan -l status"),
        ("--note help --force=true maintain node-1", "maintain node-1 --force --note help"),
        ("--yes restart status", "restart status --yes"),
        ("--context status logs", "logs --context status"),
    ],
)
def test_options_may_precede_their_command(parse, leading, usual):
    assert parse(leading) == parse(usual)


@pytest.mark.parametrize(
    ("command", "named"),
    [
        ("-o json", "-o"),
        ("-o json man", "-o json"),
        ("--contxt prod status", "--contxt prod"),
        ("-o json stauts", "unknown command 'stauts'"),
        ("znode -o json", "OPERATION"),
        ("--note maintain node-1 node-2", "unknown command 'node-1'"),
    ],
)
def test_value_of_an_option_is_never_called_a_command(capsys, command, named):
    code, text = run_until_exit(capsys, command)
    assert code == 2
    assert named in text
    assert ("unknown command" in text) == ("unknown command" in named)
