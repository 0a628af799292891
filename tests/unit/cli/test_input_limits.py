"""Each file that zktui reads is refused beyond its limit. The files are sparse, so a lost limit costs no memory."""

import io
import json
import os
import sys
from pathlib import Path

import pytest

from tests.unit.clients.kube.auth.endpoints import make_endpoint
from zktui.cli.main import main
from zktui.clients.kube.kubeconfig import go_yaml
from zktui.clients.zookeeper.connection.tls_dialer import TlsDialer
from zktui.core.interfaces.znodes import ConnectionLostError, TlsFiles
from zktui.demo import kubeconfig_file
from zktui.demo.state_dir import NotWritableError
from zktui.maintenance.resume.from_journals import list_journaled_runs
from zktui.maintenance.state import journal
from zktui.safety.journal import file as journal_file
from zktui.util import bounded_read
from zktui.util.errors import EXIT_USAGE, CredentialsRejectedError
from zktui.znodes.edit import backup
from zktui.znodes.edit.sizes import MAX_VALUE_BYTES
from zktui.znodes.errors import StorageError


@pytest.fixture
def large_file(tmp_path):
    path = tmp_path / "large"
    path.touch()
    os.truncate(path, 40 << 20)
    return str(path)


@pytest.fixture(autouse=True)
def _no_cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "none"))
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)


def test_limit_is_inclusive_and_a_pipe_is_read_no_further():
    assert bounded_read.read_stream(io.BytesIO(b"1234"), 4) == b"1234"
    stream = io.BytesIO(b"123456789")
    with pytest.raises(bounded_read.TooLargeError):
        bounded_read.read_stream(stream, 4)
    assert stream.read() == b"6789"


def test_pipe_in_the_place_of_a_stored_file_is_not_waited_for(tmp_path):
    os.mkfifo(tmp_path / "pipe")
    with pytest.raises(OSError, match="regular"):
        bounded_read.read_regular_file(tmp_path / "pipe")
    with pytest.raises(NotWritableError, match="regular"):
        kubeconfig_file.write(tmp_path / "pipe", {})


@pytest.mark.parametrize(
    "command",
    ["znode create /a --file", "znode set /a --file", "status --kubeconfig", "znode ls --tls-cert"],
)
def test_large_file_is_a_usage_error(command, large_file, capsys):
    assert main([*command.split(), large_file]) == EXIT_USAGE
    assert f"{large_file}: it is larger than" in capsys.readouterr().err


def test_large_standard_input_is_a_usage_error(monkeypatch, capsys):
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(bytes(MAX_VALUE_BYTES + 1))))
    assert main(["znode", "set", "/a"]) == EXIT_USAGE
    assert "standard input: it is larger than" in capsys.readouterr().err


def test_kubeconfig_with_too_many_values_is_refused(monkeypatch):
    monkeypatch.setattr(go_yaml, "MAX_VALUES", 5000)
    assert len(go_yaml.load(b"- a\n" * 4999)) == 4999
    with pytest.raises(go_yaml.UnsupportedYamlError):
        go_yaml.load(b"[" + b"a," * 5000 + b"]")


def make_plugin(script):
    return {"exec": {"apiVersion": "client.authentication.k8s.io/v1beta1", "command": "sh", "args": ["-c", script]}}


@pytest.mark.parametrize(
    ("user", "cluster"),
    [
        pytest.param({"tokenFile": "large"}, {}, id="token"),
        pytest.param({"client-certificate": "large", "client-key": "config"}, {}, id="certificate"),
        pytest.param({"client-certificate": "config", "client-key": "large"}, {}, id="key"),
        pytest.param({"token": "t"}, {"certificate-authority": "large"}, id="authority"),
        pytest.param(make_plugin("exec head -c 9000000 /dev/zero"), {}, id="plugin's output"),
        pytest.param(make_plugin("exec head -c 9000000 /dev/zero >&2"), {}, id="plugin's errors"),
    ],
)
@pytest.mark.usefixtures("large_file")
def test_large_credential_is_refused(user, cluster, tmp_path):
    def log_in():
        endpoint = make_endpoint(tmp_path, user, **cluster)
        endpoint.prepare()
        endpoint.build_headers()

    with pytest.raises(CredentialsRejectedError, match="larger than 8 MiB"):
        log_in()


@pytest.mark.parametrize("field", ["ca", "cert"])
def test_openssl_is_given_no_large_file(field, large_file):
    with pytest.raises(ConnectionLostError, match="larger than 8 MiB"):
        TlsDialer(None, TlsFiles(**{field: large_file}))


def test_journal_has_limits_for_a_line_and_for_their_number_only(tmp_path, monkeypatch):
    monkeypatch.setattr(journal_file, "MAX_JOURNAL_LINE_BYTES", 100)
    monkeypatch.setattr(journal_file, "MAX_JOURNAL_LINES", 50)
    path = journal.get_journal_path(tmp_path, "20260101-000000-aaaa")
    path.parent.mkdir()

    def write_events(count, text=""):
        events = ({"seq": seq + 1, "time": 1, "kind": "note", "text": text} for seq in range(count))
        path.write_text("".join(f"{json.dumps(event)}\n" for event in events))

    write_events(50)
    assert len(journal.read_journal(path)) == 50
    for count, text in ((51, ""), (1, "x" * 100)):
        write_events(count, text)
        with pytest.raises(journal_file.JournalError, match="Cannot read"):
            journal.read_journal(path)
        assert list_journaled_runs(tmp_path) == ()


def test_undo_file_has_a_limit_for_a_line_only(tmp_path: Path, monkeypatch):
    monkeypatch.setattr(backup, "MAX_BACKUP_LINE_BYTES", 200)
    writer = backup.BackupWriter(tmp_path, "default/zk", "create")
    writer.begin_batch([backup.BackupEntry(backup.ChangeKind.CREATE, "/a", None, "null")] * 20)
    (stored,) = backup.list_backups(tmp_path)
    assert len(list(backup.read_entries(stored))) == 20

    writer.begin_batch([backup.BackupEntry(backup.ChangeKind.CREATE, "/a" * 100, None, "null")])
    writer.close()
    with pytest.raises(StorageError, match="a line is larger"):
        list(backup.read_entries(stored))
