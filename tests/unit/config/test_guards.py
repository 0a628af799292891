"""Tests that an error in config.toml that may hide a guard makes the possibly affected contexts read-only."""

import errno
import os
from dataclasses import replace
from pathlib import Path

import pytest

from zktui.cli import main, registry
from zktui.config.loader import MAX_CONFIG_BYTES, read_config
from zktui.config.settings import READ_ONLY_REASON_VARIABLE, Settings, UserConfig

GUARD_SECTION = '[[context]]\nname = "prod-*"\nread_only = true\n'
PROD_SECTION = '[[context]]\nname = "prod-*"\n'


@pytest.fixture
def path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    (tmp_path / "zktui").mkdir()
    return tmp_path / "zktui" / "config.toml"


def load(path: Path, content: str | bytes) -> UserConfig:
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return read_config(path)


def capture_settings(monkeypatch: pytest.MonkeyPatch, *flags: str) -> Settings:
    """Return the settings that a znode command with --connect receives, without running it."""
    received: list[Settings] = []
    monkeypatch.setattr(registry.load_command("znode"), "run", lambda _, settings: received.append(settings) or 0)
    assert main.main(["znode", "create", "/a", "--connect", "unused", *flags]) == 0
    return received[0]


def assert_read_only(config: UserConfig, context: str, *fragments: str) -> None:
    reason = config.read_only_reason(context)
    assert config.resolve_context(context).read_only
    assert config.warnings
    assert "config.toml" in reason and reason.endswith(" to make changes.")
    assert "--read-only" not in reason
    for fragment in fragments:
        assert fragment in reason


@pytest.mark.parametrize(
    ("text", "line"),
    [
        (PROD_SECTION + "read-only = true", 3),
        (PROD_SECTION + "locked = true", 3),
        (PROD_SECTION + 'read_only = "yes"', 3),
        (PROD_SECTION + "read_only = 0", 3),
        (PROD_SECTION + "confrim = true", 3),
        (PROD_SECTION + 'confirm = "always"', 3),
        (PROD_SECTION + 'banner = "crimson"', 3),
        (GUARD_SECTION.replace("[[context]]", "[context]"), 1),
        (GUARD_SECTION.replace("[[context]]", "[[contexts]]"), 1),
        (GUARD_SECTION.replace("[[context]]", "[[Context]]"), 1),
        (GUARD_SECTION.replace("[[context]]", "[[contxt]]"), 1),
    ],
)
def test_broken_section_blocks_only_contexts_that_it_names(path: Path, text: str, line: int) -> None:
    config = load(path, text)
    assert_read_only(config, "prod-eu", f"config.toml line {line}: ")
    assert config.read_only_reason("staging") == config.global_error_reason() == ""


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("[[context]]\nread_only = true", 1),
        ('[[context]]\nname = ""\nread_only = true', 2),
        ('[[context]]\nname = ["prod"]\nread_only = true', 2),
        ('[[context]]\nnmae = "prod"\nread_only = true', 2),
        ('[[context]]\nname = "dev"\nnames = "prod"\nread_only = true', 3),
        ("[context.prod]\nread_only = true", 1),
        ('[[context]]\nname = "dev"\n[context.prod]\nread_only = true', 1),
        ('context = "prod"', 1),
        ("\nread_only = true", 2),
        ("read-only = true", 1),
        ("confirm = true", 1),
        ("[screen]\nread_only = true", 2),
        ("[screen]\n#" + GUARD_SECTION, 4),
        ("[keys]\nreadonly = true", 2),
        ('[[workload]]\nname = "zk"\nread_only = true', 3),
        ('[[cluster]]\nname = "prod"\nread_only = true', 3),
        ("[defaults]\nsafety = { read_only = true }", 1),
    ],
)
def test_error_without_clear_scope_blocks_every_context(path: Path, text: str, line: int) -> None:
    config = load(path, text)
    assert_read_only(config, "staging", f"config.toml line {line}: ")
    assert config.global_error_reason()


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        (b"\n# f\xfcr Kunden\n" + GUARD_SECTION.encode(), "line 2 is not UTF-8 text; save the file as UTF-8"),
        (b"\xef\xbb\xbf\n\n\xfc", "line 3 is not UTF-8"),
        (GUARD_SECTION.encode("utf-16"), "line 1 is not UTF-8"),
        (GUARD_SECTION.encode("utf-16-le"), "line 1 is not UTF-8"),
        pytest.param(b"#" * (MAX_CONFIG_BYTES + 1), "larger than 64 KiB", id="too large"),
        (PROD_SECTION + "read_only = True", "line 3, column 13 is not valid TOML"),
        ("[screen]\ntheme = dark\n" + GUARD_SECTION, "line 2, column 9 "),
        ('[[context]]\nname = "dev"\n#' + GUARD_SECTION, "line 4, "),
        pytest.param("a = [\n" + "[],\n" * 15_750, "line 15752, ", id="unclosed array"),
        pytest.param("a = " + "1" * 5000, "64 bits", id="long integer"),
        pytest.param("[[workload]]\nname = 'a'\nclient-port = 0x" + "f" * 5000, "64 bits", id="long hex integer"),
        pytest.param("a = " + "[" * 5000, "nesting", id="deep array"),
        pytest.param("a." * 500 + "a = 1", "nesting", id="deep key"),
        pytest.param(GUARD_SECTION.replace("*", "[" * 60_000), "characters", id="long name"),
    ],
)
def test_undecodable_file_blocks_every_context(path: Path, content: str | bytes, problem: str) -> None:
    assert_read_only(load(path, content), "staging", problem)


@pytest.mark.parametrize("kind", ["directory", "dangling link", "dangling parent", "link loop", "permissions"])
def test_unreadable_file_blocks_every_command(path: Path, monkeypatch: pytest.MonkeyPatch, kind: str) -> None:
    match kind:
        case "directory":
            path.mkdir()
        case "dangling link":
            path.symlink_to("missing")
        case "dangling parent":
            path.parent.rmdir()
            path.parent.symlink_to("missing")
        case "link loop":
            path.symlink_to(path)
        case _:  # File modes do not stop root, so the denial is simulated.
            for method in ("open", "stat"):
                deny_access(monkeypatch, path, method)
    assert_read_only(read_config(path), "staging", "cannot be read")
    settings = capture_settings(monkeypatch)
    assert settings.read_only and "config.toml cannot be read" in settings.read_only_reason


def deny_access(monkeypatch: pytest.MonkeyPatch, path: Path, method: str) -> None:
    original = getattr(Path, method)

    def call(self: Path, *args: object, **kwargs: object) -> object:
        if self == path:
            raise PermissionError(errno.EACCES, os.strerror(errno.EACCES))
        return original(self, *args, **kwargs)

    monkeypatch.setattr(Path, method, call)


@pytest.mark.parametrize("directory", ["{}", "{}/missing", os.devnull])
def test_missing_file_blocks_nothing(path: Path, monkeypatch: pytest.MonkeyPatch, directory: str) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", directory.format(path.parent.parent))
    settings = capture_settings(monkeypatch)
    assert (settings.read_only, settings.read_only_reason) == (False, "")


@pytest.mark.parametrize(
    "text",
    [
        'theme = "dark"',
        "[screen]\ntheme = 1\n# read_only = true",
        '[keys]\nf2 = "maintain"',
        '[[workload]]\nname = 1\ncontext = "prod"\ncontainer = "server"',
        '[[workloads]]\nname = "zk"\ncontext = "prod"',
    ],
)
def test_unrelated_error_only_warns(path: Path, text: str) -> None:
    config = load(path, f"{text}\n{GUARD_SECTION}")
    assert config.warnings and not config.guard_errors
    assert config.resolve_context("prod-eu").read_only and not config.resolve_context("staging").read_only


@pytest.mark.parametrize(
    ("content", "line"),
    [
        (GUARD_SECTION, 3),
        ("\ufeff" + GUARD_SECTION.replace("\n", "\r\n"), 3),
        ('context = [{ name = "prod-*", read_only = true }]', 1),
    ],
)
def test_valid_section_is_named_as_reason(path: Path, content: str, line: int) -> None:
    config = load(path, content)
    assert config.warnings == ()
    assert f'line {line} sets read_only for the contexts that match "prod-*"' in config.read_only_reason("prod-eu")
    assert config.read_only_reason("staging") == ""


@pytest.mark.slow
def test_one_damaged_character_in_header_or_key_never_removes_guard(path: Path) -> None:
    # The name is left intact, because a different name gives a valid section.
    name_range = range(GUARD_SECTION.index("prod-*"), GUARD_SECTION.index("*") + 1)
    for before in ("", '[screen]\ntheme = "nord"\n', '[[context]]\nname = "dev"\n', '[[workload]]\nname = "zk"\n'):
        for index in set(range(len(GUARD_SECTION))) - set(name_range):
            for replacement in ("", "x", " ", "\n", '"', "[", "=", "."):
                text = before + GUARD_SECTION[:index] + replacement + GUARD_SECTION[index + 1 :]
                assert load(path, text).resolve_context("prod-eu").read_only, text


def test_reason_contains_no_secret_or_escape_sequence(path: Path) -> None:
    config = load(path, PROD_SECTION + '"\\u001b[2J" = 1\npassword = "hunter2"\ntoken = 1')
    reasons = "".join(error.reason for error in config.guard_errors)
    assert len(config.guard_errors) == 3 and "hunter2" not in reasons and "\x1b" not in reasons


@pytest.mark.parametrize(
    ("text", "is_read_only"),
    [
        ('[[context]]\nname = "*"\nread_only = true', False),
        (PROD_SECTION + "read-only = true", False),
        ("read_only = 1", True),
    ],
)
def test_only_global_error_applies_without_context(
    path: Path, monkeypatch: pytest.MonkeyPatch, text: str, is_read_only: bool
) -> None:
    path.write_text(text)
    assert capture_settings(monkeypatch).read_only is is_read_only


def test_reason_follows_read_only_setting(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    flagged = capture_settings(monkeypatch, "--read-only")
    assert "--read-only" in flagged.read_only_reason
    assert flagged.restrict("Another reason.") == flagged
    assert replace(flagged, read_only=False).read_only_reason == ""
    monkeypatch.setenv(READ_ONLY_REASON_VARIABLE, "The parent's reason.")
    assert capture_settings(monkeypatch, "--read-only").read_only_reason == "The parent's reason."
    assert not capture_settings(monkeypatch).read_only
