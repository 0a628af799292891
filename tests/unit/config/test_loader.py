"""Tests for loading config.toml. An invalid entry is reported with its line, and the other sections still apply."""

from pathlib import Path

import pytest

from zktui.config.loader import read_config
from zktui.config.settings import UserConfig, get_config_path

READ_ONLY_MESSAGE = "Every context is read-only until this is fixed"
VALID_CONFIG = """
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


def load(folder: Path, text: str | bytes) -> UserConfig:
    file = folder / "config.toml"
    file.write_bytes(text if isinstance(text, bytes) else text.encode())
    return read_config(file)


def test_workload_rules_are_parsed(tmp_path: Path) -> None:
    config = load(tmp_path, VALID_CONFIG)
    assert config.warnings == ()
    first, second = config.rules
    assert (first.names, first.namespace, first.context) == (("statefulset/zk",), "prod", "eu-*")
    assert first.override.zookeeper is not None and first.override.zookeeper.value is False
    assert first.override.zookeeper.source == f"{tmp_path}/config.toml line 7: zookeeper = false"
    assert (second.names, second.namespace, second.context) == (("deployment/zk1", "deployment/zk2"), "*", "*")
    assert second.override.ensemble is not None and second.override.ensemble.value == "main"
    assert second.override.client_port is not None and second.override.client_port.value == 2282


@pytest.mark.parametrize(
    ("invalid", "line", "message"),
    [
        ("[[workload]]\nzookeeper = true", 1, "[[workload]] needs a name in quotes"),
        ("[[workload]]\nname = []\nzookeeper = true", 2, "[[workload]] needs a name in quotes"),
        ("[[workload]]\nname = 'zk'\nnamespace = 7\nzookeeper = true", 3, "[[workload]] needs a namespace in quotes"),
        ("[[workload]]\nname = 'zk'\nnamespaces = 'a'", 3, "namespaces in [[workload]] (did you mean namespace?)"),
        ("[[workload]]\nname = 'zk'", 1, '[[workload]] for "zk"'),
        ("[[workload]]\nname = 'zk'\nzookeeper = 'no'", 3, 'zookeeper = "no": expected true or false'),
        ("[[workload]]\nname = 'zk'\nclient-port = 0", 3, "client-port = 0: expected a port from 1 to 65535"),
        ("[workloads]\nname = 'zk'", 1, "workloads (did you mean workload?)"),
    ],
)
def test_invalid_section_is_reported_and_others_apply(tmp_path: Path, invalid: str, line: int, message: str) -> None:
    valid = load(tmp_path, VALID_CONFIG)
    config = load(tmp_path, f"{VALID_CONFIG}{invalid}\n{VALID_CONFIG}")
    assert [r.names for r in config.rules if r.override.sources] == [r.names for r in (*valid.rules, *valid.rules)]
    (warning,) = config.warnings
    assert warning.startswith(f"{tmp_path}/config.toml line {VALID_CONFIG.count(chr(10)) + line}: ")
    assert message in warning


def test_unknown_top_level_key_is_reported(tmp_path: Path) -> None:
    config = load(tmp_path, f'\ntheme = "dark"\n{VALID_CONFIG}')
    assert len(config.rules) == 2
    assert config.warnings[0].startswith(f"{tmp_path}/config.toml line 2: unknown section or key theme")


def test_multiline_string_may_contain_section_header(tmp_path: Path) -> None:
    config = load(tmp_path, "[[workload]]\nname = 'a'\nensemble = '''\n[[workload]]\nb'''\n")
    assert config.warnings == ()
    assert [rule.override.ensemble and rule.override.ensemble.value for rule in config.rules] == ["[[workload]]\nb"]


def test_warnings_contain_no_secret_or_escape_sequence(tmp_path: Path) -> None:
    text = "[[workload]]\nname = 'a'\npassword = 'hunter2'\n[[workload]]\nname = 'a'\n"
    config = load(tmp_path, text + "zookeeper = 'https://me:hunter2@host'\n[x]\n\"\\u001b[2J\" = 1\n")
    warnings = "\n".join(config.warnings)
    assert warnings and "hunter2" not in warnings and "\x1b" not in warnings


def test_directory_warns_and_missing_file_gives_defaults(tmp_path: Path) -> None:
    assert read_config(tmp_path).warnings == (f"{tmp_path} was ignored: Is a directory. {READ_ONLY_MESSAGE}",)
    assert read_config(tmp_path / "none") == UserConfig()


def test_crlf_and_byte_order_mark_are_accepted(tmp_path: Path) -> None:
    windows_file = b"\xef\xbb\xbf" + VALID_CONFIG.replace("\n", "\r\n").encode()
    assert load(tmp_path, windows_file).rules == load(tmp_path, VALID_CONFIG).rules


def test_config_path_follows_absolute_xdg_config_home(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/home/me")
    monkeypatch.delenv("XDG_CONFIG_HOME", raising=False)
    assert get_config_path() == Path("/home/me/.config/zktui/config.toml")
    monkeypatch.setenv("XDG_CONFIG_HOME", "/etc/x")
    assert get_config_path() == Path("/etc/x/zktui/config.toml")
    monkeypatch.setenv("XDG_CONFIG_HOME", "relative")
    assert get_config_path() == Path("/home/me/.config/zktui/config.toml")
