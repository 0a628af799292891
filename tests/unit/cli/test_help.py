"""The help of every command, and the manual page and shell completions that are generated from it."""

import argparse
import os
import pkgutil
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

import pytest
import yaml

from tests.deadline import DEADLINE
from tests.unit.cli.parsers import PARSERS
from zktui.cli import commands
from zktui.cli.commands.rbac import ROLES, read_manifest
from zktui.cli.parser import build_parser

LAUNCH_SCRIPT = "import sys; sys.argv[0] = '{}'; from zktui.{} import {} as main; sys.exit(main())"


def run_python(code: str, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
    env = {**os.environ, **environment}
    return subprocess.run(
        [sys.executable, "-c", code, *arguments],
        env=env,
        capture_output=True,
        text=True,
        check=False,
        timeout=2 * DEADLINE,
    )


@pytest.mark.parametrize("name", PARSERS)
def test_every_command_has_description_examples_and_flag_help(name: str) -> None:
    parser = PARSERS[name]
    assert (parser.description or "").endswith((".", "zktui.1"))
    assert parser.examples
    without_help = [
        action.dest
        for action in parser._actions
        if not action.help and not isinstance(action, argparse._SubParsersAction)
    ]
    assert without_help == []
    assert f"\n  {name}" in parser.format_help().partition("examples:")[2]


@pytest.mark.parametrize("name", PARSERS)
def test_every_example_parses(name: str) -> None:
    for example in PARSERS[name].examples:
        argv = shlex.split(example.partition(">")[0].partition("|")[0], comments=True)
        assert PARSERS["zktui"].parse_args([*name.split()[1:], *argv])


def test_help_uses_invoked_program_name() -> None:
    result = run_python(LAUNCH_SCRIPT.format("/usr/bin/kubectl-zktui", "__main__", "main"), "status", "--help")
    assert result.stdout.startswith("usage: kubectl zktui status ")
    assert "\n  kubectl zktui status -n zk -o json\n" in result.stdout


def test_man_page_covers_every_command_and_renders_without_warnings(tmp_path: Path) -> None:
    page = tmp_path / "zktui.1"
    page.write_text(run_python("from zktui.cli.man import build_man_page; print(build_man_page(), end='')").stdout)
    text = page.read_text()
    for name in list(PARSERS)[1:]:
        assert f".SS {name.removeprefix('zktui ')}\n".replace("-", r"\-") in text
    if shutil.which("groff"):  # the formatter that man uses
        result = subprocess.run(
            ["groff", "-ww", "-z", "-man", "-Tutf8", page], capture_output=True, text=True, check=False
        )
        assert (result.returncode, result.stderr) == (0, "")


def test_role_names_match_manifest() -> None:
    role_names = {name: yaml.safe_load(read_manifest(name))["metadata"]["name"] for name in ROLES}
    assert role_names == ROLES
    assert [document["metadata"]["name"] for document in yaml.safe_load_all(read_manifest())] == [*ROLES.values()]


KUBECONFIG = """
apiVersion: v1
kind: Config
current-context: here
clusters: [{name: c, cluster: {server: 'https://127.0.0.1:1'}}]
users: [{name: u, user: {token: t}}]
contexts: [{name: here, context: {cluster: c, user: u, namespace: zk-here}}]
"""

COMPLETIONS: Mapping[str, tuple[str, ...]] = {
    "sta": ("status",),
    "status --all-n": ("--all-namespaces",),
    "maintain --dry-run ": ("none", "server", "client"),
    "status --context ": ("here",),
    "where -n ": ("zk-here",),
    "check sto": ("storage",),
    "rollout pau": ("pause",),
}


@pytest.mark.parametrize("command_line", COMPLETIONS)
def test_kubectl_plugin_completion_lists_candidates(command_line: str, tmp_path: Path) -> None:
    (tmp_path / "config").write_text(KUBECONFIG)
    code = LAUNCH_SCRIPT.format("kubectl_complete-zktui", "cli.completion", "for_kubectl")
    result = run_python(code, *command_line.split(" "), KUBECONFIG=str(tmp_path / "config"))
    *candidates, directive = result.stdout.splitlines()
    assert tuple(line.split("\t")[0] for line in candidates) == COMPLETIONS[command_line], result
    assert directive == ":4"


def test_bash_completes_command(tmp_path: Path) -> None:
    program = tmp_path / "zktui"
    program.write_text(f'#!/bin/sh\nexec "{sys.executable}" -m zktui "$@"\n')
    program.chmod(0o755)
    script = """
eval "$(zktui completion bash)"
COMP_LINE="zktui stat" COMP_POINT=10 COMP_WORDBREAKS=' '
_python_argcomplete zktui
echo "${COMPREPLY[*]}"
"""
    path = f"{tmp_path}:{os.environ['PATH']}"
    result = subprocess.run(
        ["bash", "-c", script], env={**os.environ, "PATH": path}, capture_output=True, text=True, check=False
    )
    assert result.stdout.split() == ["status"], result


@pytest.mark.parametrize("shell", ["zsh", "fish"])
def test_zsh_and_fish_completion_scripts_have_valid_syntax(shell: str, tmp_path: Path) -> None:
    script = tmp_path / "script"
    script.write_text(run_python("from zktui.__main__ import main; main()", "completion", shell).stdout)
    assert "_ARGCOMPLETE" in script.read_text()
    if shutil.which(shell):
        assert subprocess.run([shell, "-n", script], check=False).returncode == 0


def test_other_commands_do_not_import_completion_or_man_page() -> None:
    code = "import sys; from zktui.cli.main import main; main(['rbac']); print([*sys.modules])"
    loaded = run_python(code).stdout
    assert "argcomplete" not in loaded
    assert "zktui.cli.man" not in loaded


def test_help_lists_every_command_module_once_with_maintain_first():
    groups = build_parser().format_help().partition("\noptions:")[0]
    listed = re.findall(r"^  (\S+)", groups, re.MULTILINE)
    modules = [module.name.replace("_", "-") for module in pkgutil.iter_modules(commands.__path__)]
    assert sorted(listed) == sorted(modules)
    assert listed[0] == "maintain"


def test_help_has_no_colors():
    result = run_python(LAUNCH_SCRIPT.format("zktui", "cli.main", "main"), "logs", "--help", FORCE_COLOR="1")
    assert result.stdout.startswith("usage: zktui logs")
    assert "\x1b" not in result.stdout
