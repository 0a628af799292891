"""An interpreter for the part of the shell language that scripts in `kubectl exec` commonly use.

It has lists (`;`, `&`, `&&`, `||`), pipelines, `{ }` groups, functions, quotes, the parameters `$1`, `$@` and `$?`,
globs, and the redirections `>&2`, `2>&1` and `2>/dev/null`. Variables have lower-case names, are set only by
`name=$(...)`, and are expanded only in double quotes. It cannot write files. No two commands run at the same time.
"""

import glob
import re
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field

from zktui.demo.kubelet.container import CommandResult

_PARAMETER = r"\$(?:[\d?@]|[a-z]+\b)"
_PART_PATTERN = re.compile(rf"""'[^']*'|"(?:[^"$`\\]|{_PARAMETER})*"|[\w./:=*?\[\]@%+,-]+""")
_TOKEN_PATTERN = re.compile(
    rf"[ \t]*(>&2|2>&1|2>/dev/null|&&|\|\||\(\)|[a-z]+=\$\(|[|&;\n{{}})]|(?:{_PART_PATTERN.pattern})+)", re.ASCII
)
_REDIRECTIONS = (">&2", "2>&1", "2>/dev/null")
_SEPARATORS = (";", "\n", "&", "&&", "||")
_QUOTES = ("'", '"')
MAX_CALL_DEPTH = 20


class UnsupportedScriptError(Exception):
    """The script is invalid, or uses syntax that this shell lacks."""


@dataclass(frozen=True)
class _Command:
    """A simple command (only `words`), a group (only `body`), a function (its name and `body`) or an assignment."""

    words: list[str]
    body: Script | None
    redirections: list[str]
    variable: str = ""
    """The variable that receives the output of `body`."""


Script = list[tuple[str, list[_Command]]]
"""Pipelines, each with the separator before it."""


def parse_script(text: str) -> Script:
    """Parse a script. Raise `UnsupportedScriptError` if this shell cannot run it."""
    tokens = list[str]()
    position = 0
    text = text.rstrip()
    while match := _TOKEN_PATTERN.match(text, position):
        tokens.append(match[1])
        position = match.end()

    tokens.reverse()
    script = _parse_list(tokens, depth=0)
    if tokens or position < len(text):
        raise UnsupportedScriptError
    return script


def is_single_command(script: Script) -> bool:
    """Return whether the script only starts one program with literal arguments."""
    commands = [command for _, pipeline in script for command in pipeline]
    if len(commands) != 1 or commands[0].body is not None or commands[0].redirections:
        return False
    return all(_is_literal(word) for word in commands[0].words)


def _is_literal(word: str) -> bool:
    """Return whether the word has no parameter in double quotes, and no unquoted `*`."""
    for part in _PART_PATTERN.findall(word):
        if part.startswith('"') and "$" in part:
            return False
        if not part.startswith(_QUOTES) and "*" in part:
            return False
    return True


def _parse_list(tokens: list[str], depth: int) -> Script:
    """Consume the reversed tokens up to a closing brace or parenthesis, or the end."""
    script: Script = []
    separator = ";"
    while tokens and tokens[-1] not in ("}", ")"):
        if tokens[-1] == "\n":
            tokens.pop()
            continue
        pipeline = [_parse_command(tokens, depth)]
        while tokens[-1:] == ["|"]:
            tokens.pop()
            pipeline.append(_parse_command(tokens, depth))
        script.append((separator, pipeline))
        separator = tokens.pop() if tokens and tokens[-1] in _SEPARATORS else ";"
    return script


def _parse_command(tokens: list[str], depth: int) -> _Command:
    if tokens and tokens[-1].endswith("=$(") and depth < MAX_CALL_DEPTH:
        variable = tokens.pop().removesuffix("=$(")
        return _Command(words=[], body=_parse_body(tokens, depth, ")"), redirections=[], variable=variable)

    words: list[str] = []
    while tokens and tokens[-1] not in _REDIRECTIONS and _PART_PATTERN.match(tokens[-1]):
        if tokens[-1].endswith("=$("):
            raise UnsupportedScriptError
        words.append(tokens.pop())

    body = None
    is_function_definition = len(words) == 1 and tokens[-2:] == ["{", "()"]
    if is_function_definition:
        tokens.pop()
    elif words and tokens[-1:] == ["{"]:
        raise UnsupportedScriptError
    if tokens[-1:] == ["{"] and depth < MAX_CALL_DEPTH:
        tokens.pop()
        body = _parse_body(tokens, depth, "}")
    if not words and not body:
        raise UnsupportedScriptError

    redirections: list[str] = []
    while tokens and tokens[-1] in _REDIRECTIONS:
        redirections.append(tokens.pop())
    return _Command(words, body, redirections)


def _parse_body(tokens: list[str], depth: int, closing: str) -> Script:
    body = _parse_list(tokens, depth + 1)
    if not tokens or tokens.pop() != closing:
        raise UnsupportedScriptError
    return body


@dataclass
class Shell:
    """Runs scripts. `run_program` takes a command and its input, and `expand` returns the paths that match a glob."""

    run_program: Callable[[list[str], str], Awaitable[CommandResult]]
    expand: Callable[[str], list[str]]
    _functions: dict[str, Script] = field(default_factory=dict[str, Script])
    _variables: dict[str, str] = field(default_factory=dict[str, str])
    _exit_code: int = 0
    _depth: int = 0

    async def run(self, script: Script, parameters: Sequence[str], stdin: str = "") -> CommandResult:
        """Run a script whose `parameters` start with `$0`."""
        stdout = stderr = ""
        for separator, pipeline in script:
            has_failed = self._exit_code != 0
            if (separator == "&&" and has_failed) or (separator == "||" and not has_failed):
                continue

            result = CommandResult(stdin)
            for command in pipeline:
                result = _redirect(await self._run_command(command, parameters, result.stdout), command.redirections)
                stderr += result.stderr
            stdout += result.stdout
            self._exit_code = result.exit_code
        return CommandResult(stdout, stderr, self._exit_code)

    async def _run_command(self, command: _Command, parameters: Sequence[str], stdin: str) -> CommandResult:
        if command.body is not None and command.words:
            self._functions[command.words[0]] = command.body
            return CommandResult()

        if command.body is not None:
            result = await self.run(command.body, parameters, stdin)
            if not command.variable:
                return result
            self._variables[command.variable] = result.stdout.rstrip("\n")
            return CommandResult(stderr=result.stderr, exit_code=result.exit_code)

        argv = [argument for word in command.words for argument in self._expand_word(word, parameters)]
        if not argv:
            return CommandResult()
        if argv[0] not in self._functions:
            return await self.run_program(argv, stdin)

        if self._depth >= MAX_CALL_DEPTH:
            raise UnsupportedScriptError
        self._depth += 1
        result = await self.run(self._functions[argv[0]], argv, stdin)
        self._depth -= 1
        return result

    def _expand_word(self, word: str, parameters: Sequence[str]) -> list[str]:
        if word == '"$@"':
            return list(parameters[1:])
        values = {
            **self._variables,
            **{str(position): value for position, value in enumerate(parameters)},
            "?": str(self._exit_code),
            "@": " ".join(parameters[1:]),
        }

        text = pattern = ""
        for part in _PART_PATTERN.findall(word):
            is_quoted = part.startswith(_QUOTES)
            value = part[1:-1] if is_quoted else part
            if part[0] == '"':
                value = re.sub(_PARAMETER, lambda match: values.get(match[0][1:], ""), value)
            text += value
            pattern += glob.escape(value) if is_quoted else value

        has_wildcards = pattern != glob.escape(text)
        paths = self.expand(pattern) if has_wildcards else []
        return paths or [text]


def _redirect(result: CommandResult, redirections: Sequence[str]) -> CommandResult:
    stdout = result.stdout
    stderr = result.stderr
    for redirection in redirections:
        if redirection == ">&2":
            stderr += stdout
            stdout = ""
        elif redirection == "2>&1":
            stdout += stderr
            stderr = ""
        else:
            stderr = ""
    return CommandResult(stdout, stderr, result.exit_code)
