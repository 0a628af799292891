"""Tests for accepting and rejecting export files, including the files of released versions."""

import gzip
import json
import os
import shutil
import threading
from pathlib import Path

import pytest

from tests.unit.stored_files import RELEASED_DIR
from tests.unit.znodes.editing import apply_edit, undo_last
from tests.unit.znodes.fake_client import FakeZnodeClient
from zktui.core.interfaces.znodes import ConnectionLostError
from zktui.znodes.acl import OPEN_ACL, InvalidAclError, parse_acl, parse_entry
from zktui.znodes.edit.backup import BackupEntry, list_backups, read_entries
from zktui.znodes.edit.undo import build_undo_edit
from zktui.znodes.errors import ChangeRefusedError, InvalidExportError
from zktui.znodes.progress import Progress
from zktui.znodes.transfer.diff import DifferenceKind, diff_trees
from zktui.znodes.transfer.export_file import ExportStream, load_export, save_export
from zktui.znodes.transfer.export_format import read_subtree

HEADER, ROOT, END = b'{"format": "zktui/znodes/v1"}\n', b'{"path": "/", "text": "v"}\n', b'{"end": 1}\n'
VALID_EXPORT = HEADER + ROOT + END
SAMPLE = {"/": b'{"colour":"green"}', "/binary": b"\0\xff\x1f binary", "/empty": b"", "/null": None}


def load(file: Path, content: bytes | None = None) -> dict[str, bytes | None]:
    if content is not None:
        file.write_bytes(content)
    with load_export(str(file)) as store:
        return {record.path: record.data for record in store}


@pytest.mark.parametrize(
    "content",
    [
        VALID_EXPORT,
        VALID_EXPORT.rstrip(),
        b"\n" + VALID_EXPORT.replace(b"\n", b"\n \n"),
        b"\xef\xbb\xbf" + VALID_EXPORT.replace(b"\n", b"\r\n"),
        gzip.compress(VALID_EXPORT),
    ],
    ids=["plain", "no final newline", "blank lines", "saved on Windows", "gzip"],
)
@pytest.mark.parametrize("through_pipe", [False, True])
def test_harmless_variations_are_accepted(tmp_path, content, through_pipe):
    file = tmp_path / "export"
    if through_pipe:
        os.mkfifo(file)
        threading.Thread(target=file.write_bytes, args=(content,), daemon=True).start()
    assert load(file, None if through_pipe else content) == {"/": b"v"}


@pytest.mark.parametrize(
    ("line", "message"),
    [
        (b'{"path": "/", "text": 5}', '"text": it must be a string'),
        (b'{"path": "/", "text": {"a": 1}}', '"text": it must be a string'),
        (b'{"path": "/", "base64": []}', '"base64": it must be a string'),
        (b'{"path": "/", "base64": "?"}', 'invalid "base64"'),
        (b'{"path": "/", "text": "\\ud800"}', 'invalid "text"'),
        (b'{"path": "/", "text": "", "base64": ""}', "both"),
        (b'{"path": "/", "acl": "world:anyone:r"}', '"acl": it must be a list of strings'),
        (b'{"path": "/", "acl": {}}', '"acl": it must be a list of strings'),
        (b'{"path": "/", "acl": [1]}', '"acl": it must be a list of strings'),
        (b'{"path": "/", "acl": ["anyone"]}', 'invalid "acl"'),
        (b'{"path": "/", "ephemeral": false}', '"ephemeral": it must be a string'),
        (b'{"path": "/", "data": "v"}', 'data belongs in "text"'),
        (b'{"path": 1}', '"path": it must be a string'),
        (b'{"path": "a"}', 'invalid "path"'),
        (b"{}", 'no "path"'),
        (b'{"end": true}', '"end": it must be a whole number'),
        (b'{"end": 3}', "count of 3 znodes, but the export has 0"),
        (b'{"path": "/", "text": "\xfc"}', "not valid UTF-8"),
        (b"[]", "not a JSON object"),
        (b"[" * 100_000, "nested too deeply"),
        (b'{"path": "/", "x": [' + b"[]," * 100_000 + b"0]}", "limit of 200,000 bytes"),
        (HEADER.strip(), "second export"),
    ],
    ids=lambda value: value[:40] if isinstance(value, bytes) else "",
)
def test_invalid_line_is_rejected_with_its_number_and_cause(tmp_path, line, message):
    with pytest.raises(InvalidExportError, match=f"^Line 2 .*{message}"):
        load(tmp_path / "export", HEADER + line + b"\n" + END)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"", "empty.*zktui/znodes/v1"),
        (b'{\n  "/app": {"content": "dg=="}\n}\n', "Line 1 .*zktui/znodes/v1"),
        (b'{"/app": {"content": "dg=="}}\n', "Line 1 .*zktui/znodes/v1"),
        (VALID_EXPORT.decode().encode("utf-16"), "Line 1 is UTF-16"),
        (VALID_EXPORT + b"\n" + VALID_EXPORT, "Line 5 starts a second export"),
        (gzip.compress(VALID_EXPORT) * 2, "Line 4 starts a second export"),
        (VALID_EXPORT + ROOT, "Line 4 comes after the end"),
        (HEADER + ROOT + ROOT + b'{"end": 2}', "Line 3 repeats the path /"),
        (HEADER + ROOT, "truncated after 1 znodes"),
        (gzip.compress(VALID_EXPORT)[:-4], "cannot be decompressed"),
        (gzip.compress(b"\n" * 1_000_000) * 1000, "Lines 1 to 100001 .* blank lines"),
        (HEADER + b"".join(b'{"path": "/%d"%s}\n' % (n, b" " * 100_000) for n in range(200)), "white space"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_invalid_file_is_rejected(tmp_path, content, message):
    with pytest.raises(InvalidExportError, match=message):
        load(tmp_path / "export", content)


def test_endless_line_is_rejected():
    with pytest.raises(InvalidExportError, match="Line 1 is longer than the limit of 64 MiB"):
        load(Path("/dev/zero"))


def test_large_value_that_looks_like_json_structure_is_accepted(tmp_path):
    client = FakeZnodeClient().populate(a=b'[{"a\\": "\\"}],' * 50_000)
    assert load(tmp_path / "export", b"".join(ExportStream(client, "/a", Progress()))) == {"/": client.nodes["/a"].data}


def test_failed_export_leaves_previous_file(tmp_path):
    client, file = FakeZnodeClient().populate(a=b"1"), tmp_path / "export.gz"
    assert not save_export(file, ExportStream(client, "/", Progress())).replaced
    assert save_export(file, ExportStream(client, "/", Progress())).replaced
    before = file.read_bytes()
    client.close()
    with pytest.raises(ConnectionLostError):
        save_export(file, ExportStream(client, "/", Progress()))
    assert [(path, path.read_bytes()) for path in tmp_path.iterdir()] == [(file, before)]


@pytest.mark.parametrize(
    "acl", [["world:anyone:w"], ["world:anyone:r", "digest:ann:x:cdrwa"]], ids=["unreadable", "masked"]
)
def test_incomplete_export_replaces_only_incomplete_one(tmp_path, acl):
    client, file = FakeZnodeClient().populate(a=b"1"), tmp_path / "export.jsonl"
    save_export(file, ExportStream(client, "/", Progress()))
    before = file.read_bytes()
    client.nodes["/a"].acl = parse_acl(acl)
    incomplete = save_export(file, ExportStream(client, "/", Progress())).file
    assert (file.read_bytes(), incomplete.name) == (before, "export.incomplete.jsonl")
    assert {"unread", "aclMasked"} & set(json.loads(incomplete.read_text().splitlines()[2]))
    assert save_export(incomplete, ExportStream(client, "/", Progress())) == (incomplete, True)


@pytest.mark.parametrize(
    "content",
    [
        b"my notes\n",
        b"\xff\0binary",
        b'{"format": "zktui/znode-changes/v1"}\n',
        b"# Restore with the file below\n" + VALID_EXPORT,
        gzip.compress(b"my notes\n", mtime=0),
        b"\x1f\x8b damaged",
    ],
    ids=["text", "binary", "undo-file", "quoted-export", "gzip", "damaged-gzip"],
)
@pytest.mark.parametrize("name", ["notes", "link"])
def test_file_that_is_no_export_is_not_replaced(tmp_path, content, name):
    (tmp_path / "notes").write_bytes(content)
    (tmp_path / "link").symlink_to("notes")
    client = FakeZnodeClient()
    with pytest.raises(ChangeRefusedError):
        save_export(tmp_path / name, ExportStream(client, "/", Progress()))
    assert (tmp_path / "notes").read_bytes() == content
    assert client.requests == 0


@pytest.mark.parametrize(
    "content", [b"", VALID_EXPORT, HEADER + ROOT, gzip.compress(VALID_EXPORT)], ids=["empty", "whole", "cut", "gzip"]
)
def test_empty_file_or_earlier_export_is_replaced(tmp_path, content):
    file = tmp_path / "export"
    file.write_bytes(content)
    assert save_export(file, ExportStream(FakeZnodeClient(), "/", Progress())).replaced
    assert load(file) == {"/": b""}


def test_incomplete_export_does_not_replace_another_file_of_its_name(tmp_path):
    client = FakeZnodeClient()
    client.put("/a", b"", acl=parse_acl(["world:anyone:w"]))
    contents = {tmp_path / "export.jsonl": VALID_EXPORT, tmp_path / "export.incomplete.jsonl": b"my notes"}
    for file, content in contents.items():
        file.write_bytes(content)
    with pytest.raises(ChangeRefusedError):
        save_export(tmp_path / "export.jsonl", ExportStream(client, "/", Progress()))
    assert {file: file.read_bytes() for file in tmp_path.iterdir()} == contents


def test_export_follows_symbolic_link(tmp_path):
    (tmp_path / "latest").symlink_to("monday")
    save_export(tmp_path / "latest", ExportStream(FakeZnodeClient(), "/", Progress()))
    assert (tmp_path / "latest").is_symlink()
    assert load(tmp_path / "monday") == {"/": b""}


def test_diff_names_what_differs_and_ignores_masked_hashes():
    left = FakeZnodeClient().populate(a=b"1", b__c=b"2", d=b"3")
    right = FakeZnodeClient().populate(a=b"1", b=None, d=b"4", e=b"5")
    right.nodes["/a"].acl = parse_acl(["world:anyone:r"])
    left.nodes["/b"].acl, right.nodes["/b"].acl = parse_acl(["digest:a:x:r"]), parse_acl(["digest:a:hash=:r"])
    differences = diff_trees(read_subtree(left), read_subtree(right))
    assert [(difference.path, difference.kinds) for difference in differences] == [
        ("/a", (DifferenceKind.ACL,)),
        ("/b/c", (DifferenceKind.LEFT_ONLY,)),
        ("/d", (DifferenceKind.DATA,)),
        ("/e", (DifferenceKind.RIGHT_ONLY,)),
    ]


@pytest.mark.parametrize("text", ["a:b", "a:b:x", "world:anyone", ":b:r"])
def test_invalid_acl_entries_are_rejected(text):
    with pytest.raises(InvalidAclError):
        parse_entry(text)


@pytest.mark.parametrize("name", ["sample.jsonl", "sample.jsonl.gz", "sample-no-acl.jsonl"])
def test_exports_of_version_0_1_can_be_loaded(name):
    assert load(RELEASED_DIR / "exports" / name) == SAMPLE


def test_backups_of_version_0_1_can_be_undone(tmp_path):
    shutil.copytree(RELEASED_DIR / "znodes", tmp_path / "znodes")
    backups = {backup.description: backup for backup in list_backups(tmp_path)}
    assert len(backups) == 10
    assert all(isinstance(entry, BackupEntry) for backup in backups.values() for entry in read_entries(backup))
    client = FakeZnodeClient(backups["rm -r /copy"].ensemble_id).populate(sample=SAMPLE["/"])

    assert apply_edit(client, tmp_path, build_undo_edit(backups["rm -r /copy"])).applied == 4
    assert client.nodes["/copy/empty"].acl == parse_acl(["world:anyone:r"])
    for _ in ("mv", "acl"):
        assert undo_last(client, tmp_path) == {}
    restored = {record.path: (record.data, record.acl) for record in read_subtree(client.reopen(), "/copy")}
    assert restored == {path: (data, OPEN_ACL) for path, data in SAMPLE.items()}
    for _ in ("cp", "set"):
        assert undo_last(client, tmp_path) == {}
    assert client.dump() == FakeZnodeClient().populate(sample=b'{"colour":"blue"}').dump()
