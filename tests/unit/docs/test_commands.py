"""Tests that the commands shown in the docs are valid. None of them is run."""

import re
import shlex
import subprocess
from collections.abc import Iterator
from contextlib import redirect_stderr, redirect_stdout
from functools import cache
from io import StringIO
from itertools import dropwhile, groupby
from pathlib import Path

import pytest

from tests.unit.docs.pages import PAGES, ROOT, get_name, list_code_blocks, list_code_spans
from zktui.cli.parser import build_parser, normalize_bool_flags, normalize_help_commands

MAKE_TARGETS = set(re.findall(r"^([\w-]+):", (ROOT / "Makefile").read_text("utf-8"), re.MULTILINE))
PLACEHOLDER_VALUES = {"DURATION": "1m", "N": "3", "SECONDS": "3", "VOTERS": "1", "PORT": "2181", "COMMAND": "status"}
"""Values for the placeholders that the parser would refuse."""
COMMAND_PREFIX = re.compile(r"\w+=.*|do|then|if|while|until|!|sudo|time")
get_parser = cache(build_parser)


def split_commands(script: str) -> Iterator[list[str]]:
    """Yield the words of each simple command, without leading variables and shell keywords."""
    for line in script.replace("\\\n", " ").splitlines():
        lexer = shlex.shlex(re.sub(r"(^|\s)#.*", "", line), posix=True, punctuation_chars=True)
        lexer.whitespace_split, lexer.commenters = True, ""
        for is_operator, words in groupby(lexer, lambda word: bool(re.fullmatch(r"[();<>|&]+", word))):
            if not is_operator:
                yield list(dropwhile(COMMAND_PREFIX.fullmatch, words))


def find_errors(script: str, *, is_complete: bool = True) -> Iterator[str]:
    """Yield an error for each invalid command. Unless `is_complete`, a command may lack its arguments."""
    for words in split_commands(script):
        match [Path(word).name for word in words[:1]] + words[1:]:
            case ["zktui", *arguments] | ["kubectl", "zktui", *arguments] | ["python", "-m", "zktui", *arguments]:
                yield from _find_zktui_errors(arguments, is_complete=is_complete)
            case ["make", *arguments]:
                targets = [argument for argument in arguments if "=" not in argument and not argument.startswith("-")]
                yield from (f"no make target {target}" for target in targets if target not in MAKE_TARGETS)
                if targets == ["demo"]:
                    flags = [argument.removeprefix("ARGS=") for argument in arguments if argument.startswith("ARGS=")]
                    yield from find_errors(" ".join(["zktui", "demo", *flags]))
            case ["python" | "python3", "-m", module, *_] if module.startswith(("tests.", "zktui.")):
                path = ROOT.joinpath(*module.split("."))
                if not path.with_suffix(".py").exists() and not (path / "__main__.py").exists():
                    yield f"no module {module}"
            case _:
                pass


def _find_zktui_errors(arguments: list[str], *, is_complete: bool) -> Iterator[str]:
    arguments = normalize_bool_flags(PLACEHOLDER_VALUES.get(argument, argument) for argument in arguments)
    arguments = normalize_help_commands(arguments)
    try:
        with redirect_stderr(StringIO()) as stderr, redirect_stdout(StringIO()):
            get_parser().parse_args(arguments)
    except SystemExit as system_exit:
        is_incomplete = re.search("arguments are required|expected one argument", stderr.getvalue())
        if system_exit.code and (is_complete or not is_incomplete):
            yield f"{shlex.join(arguments)}: {stderr.getvalue()}"
    if "--exec" in arguments[:-1]:
        yield from find_errors(arguments[arguments.index("--exec") + 1])


@pytest.mark.parametrize("page", PAGES, ids=get_name)
def test_commands_in_code_blocks_parse(page: Path) -> None:
    blocks = list_code_blocks(page)
    assert not [text for language, text in blocks if not language], "a code block without a language is not checked"
    scripts = [text for language, text in blocks if language in ("sh", "bash")]
    syntax = subprocess.run(["sh", "-n"], input="".join(scripts), capture_output=True, text=True, check=False)
    assert syntax.returncode == 0, syntax.stderr
    assert not [error for script in scripts for error in find_errors(script)]


@pytest.mark.parametrize("page", PAGES, ids=get_name)
def test_commands_in_text_parse(page: Path) -> None:
    spans = [span for span in list_code_spans(page) if re.match(r"(\w+=\S+ )*(kubectl zktui|zktui|make|python) ", span)]
    assert not [error for span in spans for error in find_errors(span, is_complete=False)]


@pytest.mark.parametrize(
    "script",
    [
        "zktui drain node-1",
        "zktui znode get",
        "KUBECONFIG=demo.yaml kubectl zktui status --wide  # a comment",
        "true && zktui maintain node-1 \\\n  --until later | cat",
        "for node in a b; do .venv/bin/zktui maintain $node --hold forever; done",
        "zktui maintain node-1 --exec 'zktui demo --brake reboot-node={node}'",
        "make demo ARGS=--lesson",
        "make tests",
        "python -m tests.e2e.nothing",
    ],
)
def test_invalid_command_is_found(script: str) -> None:
    assert len(list(find_errors(script))) == 1
