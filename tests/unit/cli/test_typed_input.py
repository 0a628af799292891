"""Tests for names, files and settings as people type them."""

import pytest

from zktui.cli.handlers.znode.auth import build_credentials
from zktui.cli.parser import build_parser
from zktui.config.loader import read_config
from zktui.core.interfaces.znodes import ZnodeError, ZnodeErrorReason
from zktui.util.errors import UsageError
from zktui.znodes.transfer.diff import suggest_file_prefix


def read_section(tmp_path, name, setting):
    (tmp_path / "config.toml").write_text(f'[[context]]\nname = "{name}"\n{setting}\n')
    return read_config(tmp_path / "config.toml")


@pytest.mark.parametrize("guard", ["read_only = true", "confirm = true", "readonly = true"])
@pytest.mark.parametrize(
    ("name", "guarded"),
    [("prod-*, staging", "prod-a prod-c staging"), (" staging ", "staging"), ("prod-[a,b],dev,", "prod-a dev")],
)
def test_guard_covers_each_trimmed_part_of_a_name(tmp_path, name, guard, guarded):
    config = read_section(tmp_path, name, guard)
    assert len(config.warnings) == 1
    assert [c for c in ("prod-a", "prod-c", "staging", "dev") if config.read_only_reason(c)] == guarded.split()


@pytest.mark.parametrize(
    ("name", "setting"), [("a[,]b", "confirm = true"), ("a b", "confirm = true"), ("a, b", 'banner = "red"')]
)
def test_name_that_loses_no_guard_is_accepted(tmp_path, name, setting):
    config = read_section(tmp_path, name, setting)
    assert not config.warnings and not config.guard_errors


def test_capitalized_boolean_is_explained(tmp_path):
    assert "true and false are lowercase" in read_section(tmp_path, "prod", "read_only = True # yes").warnings[0]


def test_node_names_are_accepted_as_kubectl_prints_them(capsys):
    assert build_parser().parse_args(["maintain", "node/a", "b\r", "nodes/c.d\r"]).nodes == ["a", "b", "c.d"]
    with pytest.raises(SystemExit):
        build_parser().parse_args(["maintain", "a,b"])
    assert "with spaces" in capsys.readouterr().err


@pytest.mark.parametrize("content", [b"", b"\r\n", b"\xef\xbb\xbf", b"\nsecret"])
def test_empty_password_file_is_reported(tmp_path, content):
    (tmp_path / "password").write_bytes(content)
    with pytest.raises(UsageError, match="is empty"):
        build_credentials("digest:ann", str(tmp_path / "password"), False, "", "", "", None)


def test_remedy_for_an_empty_password_works(tmp_path, monkeypatch):
    (tmp_path / "password").touch()
    monkeypatch.setenv("ZKTUI_PASSWORD", "")
    with pytest.raises(UsageError) as error:
        build_credentials("digest:ann", str(tmp_path / "password"), False, "", "", "", None)
    assert "omit --password-file and set ZKTUI_PASSWORD=''" in error.value.hint
    assert build_credentials("digest:ann", "", False, "", "", "", None).login.password == ""


@pytest.mark.parametrize("side", [__file__, "/no/such/file"])
def test_missing_znode_that_is_a_file_suggests_the_prefix(side):
    def read():
        raise ZnodeError(side, ZnodeErrorReason.NO_NODE)

    with pytest.raises(ZnodeError) as error:
        list(suggest_file_prefix(side, iter(read, None)))
    assert (f"file:{side}" in str(error.value)) == (side == __file__)
