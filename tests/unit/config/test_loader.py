"""The user's configuration file: what it says, and that a mistake in it is named and costs nothing else."""

from __future__ import annotations

import random
from pathlib import Path

import pytest

from zktui.config.loader import MAX_CONFIG_BYTES, read_config
from zktui.config.settings import UserConfig, get_config_path

READ_ONLY = "Every context is read-only until this is fixed"
GOOD = """
# Ours.
[[workload]]
name = "statefulset/zk"
namespace = "prod"
context = "eu-*"
zookeeper = false

[[workload]]
name = [
  "deployment/zk1",  # one a zone
  "deployment/zk2",
]
ensemble = "main"
client-port = 2282
"""


def read(folder: Path, text: str | bytes) -> UserConfig:
    file = folder / "config.toml"
    file.write_bytes(text if isinstance(text, bytes) else text.encode())
    return read_config(file)


def test_it_says_what_workloads_are(tmp_path: Path) -> None:
    found = read(tmp_path, GOOD)
    assert found.warnings == ()
    first, second = found.rules
    assert (first.names, first.namespace, first.context) == (("statefulset/zk",), "prod", "eu-*")
    assert first.override.zookeeper is not None and first.override.zookeeper.value is False
    assert first.override.zookeeper.source == f"{tmp_path}/config.toml line 7: zookeeper = false"
    assert (second.names, second.namespace, second.context) == (("deployment/zk1", "deployment/zk2"), "*", "*")
    assert second.override.ensemble is not None and second.override.ensemble.value == "main"
    assert second.override.client_port is not None and second.override.client_port.value == 2282


@pytest.mark.parametrize(
    ("wrong", "line", "words"),
    [
        ("[[workload]]\nname = zk\nzookeeper = true", 2, "Invalid value (text needs quotes)"),
        ("[[workload\nname = 'zk'\nzookeeper = true", 1, "Expected ']]'"),
        ("[[workload]]\nname = 'zk'\nname = 'zk'", 3, "Cannot overwrite a value"),
        ("[[workload]]\nname = 'zk'\nensemble = '''a\nx = 1", 3, "Expected \"'''\""),
        ("[[workload]]\nname = 'zk'\nensemble = ['a',\n", 3, "Invalid value"),
        ("[[workload]]\nzookeeper = true", 1, "[[workload]] needs a name in quotes"),
        ("[[workload]]\nname = []\nzookeeper = true", 2, "[[workload]] needs a name in quotes"),
        ("[[workload]]\nname = 'zk'\nnamespace = 7\nzookeeper = true", 3, "[[workload]] needs a namespace in quotes"),
        ("[[workload]]\nname = 'zk'\nnamespaces = 'a'", 3, "no key namespaces (did you mean namespace?)"),
        ("[[workload]]\nname = 'zk'", 1, '[[workload]] says nothing of "zk"'),
        ("[[workload]]\nname = 'zk'\nzookeeper = 'no'", 3, 'zookeeper = "no": expected true or false'),
        ("[[workload]]\nname = 'zk'\nclient-port = 0", 3, "client-port = 0: expected a port from 1 to 65535"),
        ("[workloads]\nname = 'zk'", 1, "there is no section or key workloads (did you mean workload?)"),
    ],
)
def test_a_mistake_is_named_and_the_rest_holds(tmp_path: Path, wrong: str, line: int, words: str) -> None:
    good = read(tmp_path, GOOD)
    found = read(tmp_path, f"{GOOD}{wrong}\n{GOOD}")
    assert [r.names for r in found.rules if r.override.sources] == [r.names for r in (*good.rules, *good.rules)]
    (warning,) = found.warnings
    assert warning.startswith(f"{tmp_path}/config.toml line {GOOD.count(chr(10)) + line}: ")
    assert words in warning


def test_a_key_above_all_sections_is_named(tmp_path: Path) -> None:
    found = read(tmp_path, f'\ntheme = "dark"\n{GOOD}')
    assert len(found.rules) == 2
    assert found.warnings[0].startswith(f"{tmp_path}/config.toml line 2: there is no section or key theme")


def test_a_text_may_hold_what_looks_like_a_section(tmp_path: Path) -> None:
    found = read(tmp_path, "[[workload]]\nname = 'a'\nensemble = '''\n[[workload]]\nb'''\n")
    assert found.warnings == ()
    assert [rule.override.ensemble and rule.override.ensemble.value for rule in found.rules] == ["[[workload]]\nb"]


def test_no_secret_and_no_escape_sequence_is_repeated(tmp_path: Path) -> None:
    text = "[[workload]]\nname = 'a'\npassword = 'hunter2'\n[[workload]]\nname = 'a'\n"
    found = read(tmp_path, text + "zookeeper = 'https://me:hunter2@host'\ntoken = hunter2\n[x]\n\"\\u001b[2J\" = 1\n")
    told = "\n".join(found.warnings)
    assert told and "hunter2" not in told and "\x1b" not in told


@pytest.mark.parametrize(
    ("data", "why"),
    [(b"\xff\xfe", "line 1 is not UTF-8 text"), (b"#" * (MAX_CONFIG_BYTES + 1), "it is larger than 64 KiB")],
)
def test_a_file_that_is_none(tmp_path: Path, data: bytes, why: str) -> None:
    assert read(tmp_path, data).warnings == (f"{tmp_path}/config.toml is not used: {why}. {READ_ONLY}",)


def test_a_folder_in_its_place_and_no_file_at_all(tmp_path: Path) -> None:
    assert read_config(tmp_path).warnings == (f"{tmp_path} is not used: Is a directory. {READ_ONLY}",)
    assert read_config(tmp_path / "none") == UserConfig()


def test_windows_line_ends_and_a_byte_order_mark(tmp_path: Path) -> None:
    assert read(tmp_path, b"\xef\xbb\xbf" + GOOD.replace("\n", "\r\n").encode()).rules == read(tmp_path, GOOD).rules


def test_where_it_is(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/home/me")
    assert get_config_path({}) == Path("/home/me/.config/zktui/config.toml")
    assert get_config_path({"XDG_CONFIG_HOME": "/etc/x"}) == Path("/etc/x/zktui/config.toml")
    assert get_config_path({"XDG_CONFIG_HOME": "relative"}) == Path("/home/me/.config/zktui/config.toml")


@pytest.mark.parametrize("seed", range(200))
def test_whatever_stands_in_one_section_leaves_the_others_whole(tmp_path: Path, seed: int) -> None:
    rng = random.Random(seed)
    pieces = [
        "name",
        "zookeeper",
        " = ",
        "'",
        '"',
        "true",
        "{",
        "}",
        ",",
        "\n",
        "é",
        "\\",
        "#",
        "1",
        "-",
        ".",
        "]",
        "x",
    ]
    noise = "".join(rng.choices(pieces, k=rng.randrange(12)))
    text = (
        f'[[workload]]\nname = "a"\nzookeeper = true\n[[workload]]\n{noise}\n[[workload]]\nname = "b"\nensemble = "c"\n'
    )
    found = read(tmp_path, text)
    assert [rule.names for rule in found.rules if rule.names in (("a",), ("b",))] == [("a",), ("b",)], text
    assert len(found.rules) > 2 or found.warnings, text
