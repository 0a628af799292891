"""The API server that a plain kubectl in an --exec command would reach."""

import os

import pytest

from zktui.clients.kube.kubeconfig.loader import find_default_server

CONTEXTS = "contexts: [{name: a, context: {cluster: one}}, {name: b, context: {cluster: two}}]\n"
CLUSTERS = (
    "clusters: [{name: one, cluster: {server: 'https://ann:secret@one/'}}, {name: two, cluster: {server: two}}]\n"
)


@pytest.mark.parametrize(
    ("files", "server"),
    [
        ([f"current-context: a\n{CONTEXTS}{CLUSTERS}"], "https://one"),
        (["current-context: b\n", None, f"current-context: a\n{CONTEXTS}{CLUSTERS}"], "http://two"),
        ([CONTEXTS + CLUSTERS], ""),
        ([f"current-context: c\n{CONTEXTS}{CLUSTERS}"], ""),
        (["{ not yaml"], ""),
        ([None], ""),
        (["pipe"], ""),
    ],
)
def test_default_server_follows_kubectls_merge_and_never_raises(tmp_path, monkeypatch, files, server):
    paths = [tmp_path / str(index) for index in range(len(files))]
    for path, text in zip(paths, files, strict=True):
        if text == "pipe":
            os.mkfifo(path)
        elif text is not None:
            path.write_text(text)
    monkeypatch.setenv("KUBECONFIG", os.pathsep.join(map(str, paths)))
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    assert find_default_server() == server
