"""The help of every command, and what is made of it: the manual page and the completion of shells."""

from __future__ import annotations

import argparse
import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest
import yaml

from tests.deadline import DEADLINE
from zktui.cli.arguments import Parser, get_subcommands
from zktui.cli.commands.rbac import ROLES, read_manifest
from zktui.cli.parser import build_parser

CALLED = "import sys; sys.argv[0] = '{}'; from zktui.{} import {} as main; sys.exit(main())"


def every(target: Parser) -> Iterator[Parser]:
    yield target
    for each in get_subcommands(target).values():
        yield from every(each)


PARSERS = {each.prog: each for each in every(build_parser())}


def run(code: str, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
    whole = {**os.environ, **environment}
    return subprocess.run(
        [sys.executable, "-c", code, *arguments],
        env=whole,
        capture_output=True,
        text=True,
        check=False,
        timeout=2 * DEADLINE,
    )


@pytest.mark.parametrize("name", PARSERS)
def test_every_command_has_a_description_examples_and_a_text_for_each_flag(name: str) -> None:
    target = PARSERS[name]
    assert (target.description or "").endswith((".", "zktui.1"))
    assert target.examples
    unexplained = [
        action.dest
        for action in target._actions
        if not action.help and not isinstance(action, argparse._SubParsersAction)
    ]
    assert unexplained == []
    assert f"examples:\n  {name}" in target.format_help()


@pytest.mark.parametrize("name", PARSERS)
def test_every_example_is_a_command_line_that_is_understood(name: str) -> None:
    for example in PARSERS[name].examples:
        words = shlex.split(example.partition(">")[0].partition("|")[0])
        assert build_parser().parse_args([*name.split()[1:], *words])


def test_help_speaks_of_the_name_that_it_was_called_by() -> None:
    ended = run(CALLED.format("/usr/bin/kubectl-zktui", "__main__", "main"), "status", "--help")
    assert ended.stdout.startswith("usage: kubectl zktui status ")
    assert "\n  kubectl zktui status -n zk -o json\n" in ended.stdout


def test_the_manual_page_has_every_command_and_man_shows_it_without_warnings(tmp_path: Path) -> None:
    page = tmp_path / "zktui.1"
    page.write_text(run("from zktui.cli.man import page; print(page(), end='')").stdout)
    text = page.read_text()
    for name in list(PARSERS)[1:]:
        assert f".SS {name.removeprefix('zktui ')}\n".replace("-", r"\-") in text
    if shutil.which("groff"):  # what man calls
        shown = subprocess.run(
            ["groff", "-ww", "-z", "-man", "-Tutf8", page], capture_output=True, text=True, check=False
        )
        assert (shown.returncode, shown.stderr) == (0, "")


def test_the_roles_are_those_of_the_manifest() -> None:
    documents = {name: yaml.safe_load(read_manifest(name))["metadata"]["name"] for name in ROLES}
    assert documents == ROLES
    assert [each["metadata"]["name"] for each in yaml.safe_load_all(read_manifest())] == [*ROLES.values()]


KUBECONFIG = """
apiVersion: v1
kind: Config
current-context: here
clusters: [{name: c, cluster: {server: 'https://127.0.0.1:1'}}]
users: [{name: u, user: {token: t}}]
contexts: [{name: here, context: {cluster: c, user: u, namespace: zk-here}}]
"""

COMPLETED: Mapping[str, tuple[str, ...]] = {
    "sta": ("status",),
    "status --all-n": ("--all-namespaces",),
    "maintain --dry-run ": ("none", "server", "client"),
    "status --context ": ("here",),
    "where -n ": ("zk-here",),
    "check sto": ("storage",),
    "rollout pau": ("pause",),
}


@pytest.mark.parametrize("typed", COMPLETED)
def test_kubectl_is_told_what_may_stand_there(typed: str, tmp_path: Path) -> None:
    (tmp_path / "config").write_text(KUBECONFIG)
    code = CALLED.format("kubectl_complete-zktui", "cli.completion", "for_kubectl")
    ended = run(code, *typed.split(" "), KUBECONFIG=str(tmp_path / "config"))
    *found, directive = ended.stdout.splitlines()
    assert tuple(line.split("\t")[0] for line in found) == COMPLETED[typed], ended
    assert directive == ":4"


def test_bash_completes_a_command(tmp_path: Path) -> None:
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
    ended = subprocess.run(
        ["bash", "-c", script], env={**os.environ, "PATH": path}, capture_output=True, text=True, check=False
    )
    assert ended.stdout.split() == ["status"], ended


@pytest.mark.parametrize("shell", ["zsh", "fish"])
def test_scripts_of_other_shells_are_understood_by_them(shell: str, tmp_path: Path) -> None:
    script = tmp_path / "script"
    script.write_text(run("from zktui.__main__ import main; main()", "completion", shell).stdout)
    assert "_ARGCOMPLETE" in script.read_text()
    if shutil.which(shell):
        assert subprocess.run([shell, "-n", script], check=False).returncode == 0


def test_other_commands_load_neither_completion_nor_the_manual() -> None:
    code = "import sys; from zktui.cli.main import main; main(['rbac']); print([*sys.modules])"
    loaded = run(code).stdout
    assert "argcomplete" not in loaded
    assert "zktui.cli.man" not in loaded
