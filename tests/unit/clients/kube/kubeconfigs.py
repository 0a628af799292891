"""Kubeconfigs with what kubectl makes of each: as whom it asks the API server, or why it refuses.

`test_kubectl_parity` plays them against zktui, and against the real kubectl where there is one. Whatever is secret in
them holds the word PLANTED, which no output may have.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

CA = "certificate-authority-data: $CA"
TOKEN = "PLANTED-token"
AS_TOKEN = f"Bearer {TOKEN}"


@dataclass(frozen=True)
class Case:
    """$SERVER speaks TLS and wants a login, $PLAIN speaks none; $CA, $CERT and $KEY are base64, and files too."""

    user: str = f"{{token: {TOKEN}}}"
    cluster: str = f"{{server: $SERVER, {CA}}}"
    works: str = ""
    """Who the server sees."""
    kubectl: str = ""
    """Words of kubectl's refusal."""
    zktui: str = ""
    """Words of ours. Beside `works`: kubectl goes to its default address then, $KUBERNETES_MASTER or localhost:8080."""
    change: Callable[[str], str | bytes] = lambda text: text
    """What else is different in the file."""
    files: Mapping[str, str] = field(default_factory=dict[str, str])
    kubeconfig: str = "config"
    """$KUBECONFIG. The file is `config`, in the folder where the command is typed."""
    flag: str = ""
    """--kubeconfig."""
    context: str = ""


def swap(old: str, new: str) -> Callable[[str], str]:
    def change(text: str) -> str:
        assert old in text
        return text.replace(old, new)

    return change


def beside(field: str) -> Callable[[str], str]:
    """The file has one more field, which kubectl does not know."""
    return lambda text: f"{text}unknown: {field}\n"


def named(name: str) -> Callable[[str], str]:
    """The user has this name, as it stands there."""
    return lambda text: text.replace("name: u,", f"name: {name},").replace("user: u}", f"user: {name}}}")


NOBODY = "nobody"
TEXT, NUMBER = "cannot unmarshal string", "cannot unmarshal number"

LAUGHS = "[&a0 x, " + ", ".join(f"&a{n + 1} [{', '.join([f'*a{n}'] * 9)}]" for n in range(9)) + "]"
DAMAGED = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
BUNDLE = "{server: $SERVER, certificate-authority: bundle}"

FILES: dict[str, Case] = {
    "an ordinary file": Case(works=AS_TOKEN),
    "empty file in the list": Case(kubeconfig="empty:config", files={"empty": ""}, works=AS_TOKEN),
    "comments alone in a file of the list": Case(kubeconfig="notes:config", files={"notes": "# x\n\n"}, works=AS_TOKEN),
    "null in a file of the list": Case(kubeconfig="null:config", files={"null": "~\n"}, works=AS_TOKEN),
    "missing file in the list": Case(kubeconfig="gone::config:config:", works=AS_TOKEN),
    "broken file behind a good one": Case(
        kubeconfig="config:broken",
        files={"broken": "a: [PLANTED"},
        kubectl="yaml: line 1",
        zktui=r"not valid YAML \(line \d of .*broken\)",
    ),
    "folder in the list": Case(
        kubeconfig="folder:config",
        files={"folder/x": ""},
        kubectl="is a directory",
        zktui="folder can't be read: Is a d",
    ),
    "first user of a name counts": Case(
        kubeconfig="first:config",
        files={"first": "users: [{name: u, user: {token: PLANTED-first}}]"},
        works="Bearer PLANTED-first",
    ),
    "first current context counts": Case(
        kubeconfig="first:config",
        files={"first": "current-context: other"},
        kubectl="context was not found for specified context: other",
        zktui="a current context, other, that it does not hold",
    ),
    "BOM of UTF-8": Case(change=lambda text: text.encode("utf-8-sig"), works=AS_TOKEN),
    "UTF-16 with its BOM": Case(change=lambda text: text.encode("utf-16"), works=AS_TOKEN),
    "UTF-16 without": Case(
        change=lambda text: text.encode("utf-16-le"), kubectl="control characters", zktui="an encoding other than UTF-8"
    ),
    "Latin-1": Case(
        change=lambda text: f"# jürgen\n{text}".encode("latin-1"),
        kubectl="invalid leading UTF-8",
        zktui="an encoding other than UTF-8",
    ),
    "CR LF": Case(change=lambda text: text.replace("\n", "\r\n"), works=AS_TOKEN),
    "trailing tab": Case(change=swap("Config\n", "Config\t\n"), works=AS_TOKEN),
    "tab before a value and a comment": Case(change=swap("kind: Config", "kind:\tConfig\t# x"), works=AS_TOKEN),
    "tab as indentation": Case(
        change=lambda text: f"{text}x:\n\ty: z\n", kubectl="cannot start any token", zktui=r"line 8 of .*config: a tab"
    ),
    "second document": Case(change=lambda text: f"{text}---\n{{[ PLANTED\n", works=AS_TOKEN),
    "end of document": Case(change=lambda text: f"---\n{text}...\n", works=AS_TOKEN),
    "field given twice": Case(user="{token: PLANTED-one, token: PLANTED-two}", works="Bearer PLANTED-two"),
    "unknown fields": Case(
        user=f"{{token: {TOKEN}, colour: 5}}", change=lambda text: f"{text}x: 1\n5: y\n", works=AS_TOKEN
    ),
    "aliases": Case(
        user="{<<: *a, as: bob}",
        change=swap("kind: Config", f"kind: Config\nx: &a {{token: {TOKEN}}}"),
        works=f"{AS_TOKEN}, Impersonate-User: bob",
    ),
    "JSON with tabs": Case(
        user=f'{{\n\t"token": "{TOKEN}"\n}}',
        works=AS_TOKEN,
    ),
    "no kind and apiVersion": Case(change=swap("apiVersion: v1\nkind: Config\n", ""), works=AS_TOKEN),
    "another kind": Case(
        change=swap("kind: Config", "kind: Pod"), kubectl='no kind "Pod"', zktui="kind and apiVersion"
    ),
    "a list": Case(change=lambda _: "- PLANTED\n", kubectl="cannot unmarshal array", zktui="is not a kubeconfig"),
    "words": Case(change=lambda _: "PLANTED\n", kubectl=TEXT, zktui="is not a kubeconfig"),
    "contexts that are no list": Case(
        change=lambda _: "contexts: {PLANTED: b}", kubectl="cannot unmarshal object", zktui="contexts is a mapping"
    ),
    "two users of one name": Case(
        change=swap("users: [", "users: [{name: u, user: {token: PLANTED-one}}, "),
        kubectl='duplicate name "u"',
        zktui="two entries for user u",
    ),
    "null for a list": Case(change=lambda text: f"{text}extensions: null\npreferences:\n", works=AS_TOKEN),
    "a number as another user's token": Case(
        change=swap("users: [", "users: [{name: z, user: {token: 5}}, "),
        kubectl=NUMBER,
        zktui="token of user z is a number",
    ),
    "user named by a date": Case(change=named("2026-01-01"), works=AS_TOKEN),
    "user named by a time": Case(change=named("12:30:45"), works=AS_TOKEN),
    "user named by digits": Case(change=named("1_000"), kubectl=NUMBER, zktui="is a number, and has to be text"),
    "user named by a short hash": Case(change=named("12e4567"), works=AS_TOKEN),
    "user named by a shorter one": Case(change=named("12e45"), kubectl=NUMBER, zktui="is a number, and has to be text"),
    "user named y": Case(
        change=named("y"), kubectl="cannot unmarshal bool", zktui="is true or false, and has to be text"
    ),
    "colon in the path": Case(flag="at/12:00", files={"at/12:00": "$CONFIG"}, works=AS_TOKEN),
    "--kubeconfig that is not there": Case(flag="gone", kubectl="no such file", zktui="no kubeconfig at .*gone"),
    "context that is not there": Case(context="prod", kubectl='"prod" does not exist', zktui="no context named prod"),
    "no current context": Case(change=swap("current-context: here\n", ""), works=NOBODY, zktui="no current context"),
    "nothing but an empty file": Case(change=lambda _: "", works=NOBODY, zktui="no current context"),
    "anchor defined twice": Case(user=f"{{a: &t PLANTED-old, b: &t {TOKEN}, token: *t}}", works=AS_TOKEN),
    "tag of Python 2": Case(user=f"{{token: !!python/unicode {TOKEN}}}", works=AS_TOKEN),
    "<< as a value": Case(change=beside("<<"), works=AS_TOKEN),
    "anchor within itself": Case(change=beside("&a [*a]"), kubectl="contains itself", zktui="contains itself"),
    "aliases of aliases": Case(change=beside(LAUGHS), kubectl="excessive aliasing", zktui="too many values"),
    "endless nesting": Case(change=beside("[" * 50_000 + "]" * 50_000), kubectl="max depth", zktui="too deeply"),
    "infinity": Case(change=beside(".inf"), kubectl="unsupported value", zktui="need quotes"),
    **{
        f"text tagged as {tag}": Case(change=beside(f"!!{tag} PLANTED"), kubectl="cannot decode", zktui="fit its tag")
        for tag in ("bool", "int", "timestamp")
    },
    "file as a folder": Case(kubeconfig="token/x:config", kubectl="not a directory", zktui="directory. Check the path"),
}

SERVERS: dict[str, Case] = {
    "authority that is no root": Case(cluster="{server: $ISSUED, certificate-authority-data: $LEAF}", works=AS_TOKEN),
    "authority that only shares the server's root": Case(
        cluster="{server: $ISSUED, certificate-authority-data: $SIBLING}",
        kubectl="unknown authority",
        zktui="certificate that can't be trusted",
    ),
    **{
        f"bundle with {name}": Case(cluster=BUNDLE, files={"bundle": text}, works=AS_TOKEN)
        for name, text in {
            "a damaged certificate first": f"{DAMAGED}$PEM",
            "a damaged certificate last": f"$PEM{DAMAGED}",
            "half a certificate first": f"{DAMAGED[:33]}$PEM",
            "blank lines": "$SPACED",
        }.items()
    },
    **{
        f"bundle with {name}": Case(
            cluster=BUNDLE,
            files={"bundle": text},
            kubectl="unable to load root",
            zktui="cluster c in /.*config .*no certificate in PEM",
        )
        for name, text in {"only a damaged certificate": DAMAGED, "a BOM": "\ufeff$PEM"}.items()
    },
    "line break behind it": Case(cluster=f'{{server: "$SERVER\\n", {CA}}}', zktui="a line break"),
    "tls-server-name with an empty label": Case(
        cluster=f"{{server: $SERVER, tls-server-name: .a, {CA}}}", kubectl="x509", zktui="that is no host name"
    ),
    "no TLS, no login": Case(cluster="{server: $PLAIN}", works=NOBODY),
    "no TLS, but as somebody": Case(
        cluster="{server: $PLAIN}", user=f"{{token: {TOKEN}, as: bob}}", works="Impersonate-User: bob"
    ),
    "no TLS, and a user that is not there": Case(
        cluster="{server: $PLAIN}", change=swap("user: u}", "user: gone}"), works=NOBODY
    ),
    "no scheme": Case(cluster="{server: '$HOST'}", works=NOBODY),
    "no scheme, but a path": Case(
        cluster="{server: '$HOST/pre'}", kubectl="must be a URL or a host:port pair", zktui="has a path, but no scheme"
    ),
    "slash at the end": Case(cluster=f"{{server: $SERVER/, {CA}}}", works=AS_TOKEN),
    "scheme in capitals": Case(cluster=f"{{server: '$CAPITALS', {CA}}}", works=AS_TOKEN),
    "another scheme": Case(
        cluster="{server: 'ftp://$HOST'}",
        kubectl='unsupported protocol scheme "ftp"',
        zktui="no address of an API server",
    ),
    "spaces around": Case(
        cluster=f"{{server: ' $SERVER ', {CA}}}", kubectl="in host name", zktui="no address of an API server"
    ),
    "name and password in the address": Case(cluster=f"{{server: '$LOGIN', {CA}}}", works="Basic bWU6UExBTlRFRC11cmw="),
    "no server": Case(cluster=f"{{{CA}}}", works=NOBODY, zktui="no server for cluster c in .*config"),
    "no such cluster": Case(change=swap("cluster: c,", "cluster: gone,"), works=NOBODY, zktui="refers to cluster gone"),
    "authority unknown": Case(cluster="{server: $SERVER}", kubectl="unknown authority", zktui="can't be trusted"),
    "authority in a file": Case(cluster="{server: $SERVER, certificate-authority: ca.pem}", works=AS_TOKEN),
    "file beside the kubeconfig that names it": Case(
        kubeconfig="sub/first:config",
        files={
            "sub/first": "clusters: [{name: c, cluster: {server: $SERVER, certificate-authority: own.pem}}]",
            "sub/own.pem": "$PEM",
        },
        works=AS_TOKEN,
    ),
    "empty data beside a file": Case(
        cluster="{server: $SERVER, certificate-authority: ca.pem, certificate-authority-data: ''}", works=AS_TOKEN
    ),
    "null data beside a file": Case(
        cluster="{server: $SERVER, certificate-authority: ca.pem, certificate-authority-data: }", works=AS_TOKEN
    ),
    "data beside a file": Case(
        cluster=f"{{server: $SERVER, certificate-authority: ca.pem, {CA}}}",
        kubectl="are both specified for c",
        zktui="both certificate-authority and certificate-authority-data",
    ),
    "authority's file not there": Case(
        cluster="{server: $SERVER, certificate-authority: gone.pem}",
        kubectl="no such file",
        zktui=r"not there: .*/gone\.pem",
    ),
    "~ in a path": Case(
        cluster="{server: $SERVER, certificate-authority: ~/ca.pem}",
        kubectl="no such file",
        zktui=r"not there: .*/~/ca\.pem",
    ),
    "authority's file without PEM": Case(
        cluster="{server: $SERVER, certificate-authority: token}",
        kubectl="parse bytes as PEM",
        zktui="no certificate in PEM",
    ),
    "authority's data as PEM": Case(
        cluster="{server: $SERVER, certificate-authority-data: '-----BEGIN CERTIFICATE-----PLANTED'}",
        kubectl="illegal base64 data",
        zktui="certificate-authority-data of cluster c is not base64",
    ),
    "line break in the data": Case(cluster='{server: $SERVER, certificate-authority-data: "$CA\\n"}', works=AS_TOKEN),
    "space in the data": Case(
        cluster='{server: $SERVER, certificate-authority-data: "$CA "}', kubectl="illegal base64", zktui="is not base64"
    ),
    "another name in the certificate": Case(
        cluster=f"{{server: $SERVER, tls-server-name: localhost, {CA}}}", works=AS_TOKEN
    ),
    "a name that it does not have": Case(
        cluster=f"{{server: $SERVER, tls-server-name: other, {CA}}}", kubectl="not other", zktui="can't be trusted"
    ),
    "proxy of an unknown kind": Case(
        cluster=f"{{server: $SERVER, proxy-url: 'ftp://me:PLANTED@$DEAD', {CA}}}",
        kubectl='unsupported scheme "ftp"',
        zktui="proxy-url",
    ),
    "proxy that is down": Case(
        cluster=f"{{server: $SERVER, proxy-url: 'http://me:PLANTED@$DEAD', {CA}}}",
        kubectl="was refused",
        zktui=r"proxy .*refuses connections",
    ),
    "not verified": Case(cluster="{server: $SERVER, insecure-skip-tls-verify: true}", works=AS_TOKEN),
    "not verified, by yes": Case(cluster="{server: $SERVER, insecure-skip-tls-verify: yes}", works=AS_TOKEN),
    "not verified, under any name": Case(
        cluster="{server: $SERVER, insecure-skip-tls-verify: true, tls-server-name: x}", works=AS_TOKEN
    ),
    "verified, by null": Case(
        cluster="{server: $SERVER, insecure-skip-tls-verify: }", kubectl="unknown authority", zktui="can't be trusted"
    ),
    "false as text": Case(
        cluster="{server: $SERVER, insecure-skip-tls-verify: 'false'}",
        kubectl=TEXT,
        zktui="insecure-skip-tls-verify of cluster c is text, and has to be true or false",
    ),
    "1 for true": Case(
        cluster="{server: $SERVER, insecure-skip-tls-verify: 1}",
        kubectl=NUMBER,
        zktui="is a number, and has to be true",
    ),
    "not verified, with an authority": Case(
        cluster=f"{{server: $SERVER, insecure-skip-tls-verify: true, {CA}}}",
        kubectl="with the insecure flag is not allowed",
        zktui="names a certificate authority, and asks not to verify",
    ),
}
