"""Kubeconfig cases, each with the identity that kubectl presents or the error that it prints.

`test_kubectl_parity` runs them against zktui, and against the real kubectl if it is installed. Every secret contains
the word PLANTED, which must not appear in any output.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

CA_FIELD = "certificate-authority-data: $CA"
TOKEN = "PLANTED-token"
TOKEN_IDENTITY = f"Bearer {TOKEN}"


@dataclass(frozen=True)
class KubeconfigCase:
    """A kubeconfig and the expected behavior of kubectl and zktui.

    $SERVER uses TLS and requires credentials, and $PLAIN uses plain HTTP. $CA, $CERT and $KEY are base64, and also
    exist as files.
    """

    user: str = f"{{token: {TOKEN}}}"
    cluster: str = f"{{server: $SERVER, {CA_FIELD}}}"
    identity: str = ""
    """The identity that the server sees, or "" if kubectl fails."""
    kubectl_error: str = ""
    """A substring of kubectl's error."""
    only_zktui_fails: bool = False
    """Whether zktui fails where kubectl falls back to its default address, $KUBERNETES_MASTER or localhost:8080."""
    transform: Callable[[str], str | bytes] = lambda text: text
    """A function that makes further changes to the file's text."""
    files: Mapping[str, str] = field(default_factory=dict[str, str])
    kubeconfig_env: str = "config"
    """The value of $KUBECONFIG. The case's file is `config` in the working directory."""
    kubeconfig_flag: str = ""
    """The value of --kubeconfig."""
    context: str = ""


def with_replacement(old: str, new: str) -> Callable[[str], str]:
    def transform(text: str) -> str:
        assert old in text
        return text.replace(old, new)

    return transform


def with_unknown_field(value: str) -> Callable[[str], str]:
    """Return a transform that appends a field unknown to kubectl."""
    return lambda text: f"{text}unknown: {value}\n"


def with_user_name(name: str) -> Callable[[str], str]:
    """Return a transform that renames the user, inserting `name` unquoted."""
    return lambda text: text.replace("name: u,", f"name: {name},").replace("user: u}", f"user: {name}}}")


ANONYMOUS = "nobody"
STRING_TYPE_ERROR, NUMBER_TYPE_ERROR = "cannot unmarshal string", "cannot unmarshal number"

BILLION_LAUGHS = "[&a0 x, " + ", ".join(f"&a{n + 1} [{', '.join([f'*a{n}'] * 9)}]" for n in range(9)) + "]"
DAMAGED_CERTIFICATE = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
BUNDLE_CLUSTER = "{server: $SERVER, certificate-authority: bundle}"

FILE_CASES: dict[str, KubeconfigCase] = {
    "ordinary file": KubeconfigCase(identity=TOKEN_IDENTITY),
    "empty file in KUBECONFIG": KubeconfigCase(
        kubeconfig_env="empty:config", files={"empty": ""}, identity=TOKEN_IDENTITY
    ),
    "comment-only file in KUBECONFIG": KubeconfigCase(
        kubeconfig_env="notes:config", files={"notes": "# x\n\n"}, identity=TOKEN_IDENTITY
    ),
    "null document in KUBECONFIG": KubeconfigCase(
        kubeconfig_env="null:config", files={"null": "~\n"}, identity=TOKEN_IDENTITY
    ),
    "missing file in KUBECONFIG": KubeconfigCase(kubeconfig_env="gone::config:config:", identity=TOKEN_IDENTITY),
    "invalid file after a valid one": KubeconfigCase(
        kubeconfig_env="config:broken",
        files={"broken": "a: [PLANTED"},
        kubectl_error="yaml: line 1",
    ),
    "directory in KUBECONFIG": KubeconfigCase(
        kubeconfig_env="folder:config",
        files={"folder/x": ""},
        kubectl_error="is a directory",
    ),
    "first user with a name wins": KubeconfigCase(
        kubeconfig_env="first:config",
        files={"first": "users: [{name: u, user: {token: PLANTED-first}}]"},
        identity="Bearer PLANTED-first",
    ),
    "first current-context wins": KubeconfigCase(
        kubeconfig_env="first:config",
        files={"first": "current-context: other"},
        kubectl_error="context was not found for specified context: other",
    ),
    "UTF-8 with BOM": KubeconfigCase(transform=lambda text: text.encode("utf-8-sig"), identity=TOKEN_IDENTITY),
    "UTF-16 with BOM": KubeconfigCase(transform=lambda text: text.encode("utf-16"), identity=TOKEN_IDENTITY),
    "UTF-16 without BOM": KubeconfigCase(
        transform=lambda text: text.encode("utf-16-le"),
        kubectl_error="control characters",
    ),
    "Latin-1": KubeconfigCase(
        transform=lambda text: f"# jürgen\n{text}".encode("latin-1"),
        kubectl_error="invalid leading UTF-8",
    ),
    "CR LF": KubeconfigCase(transform=lambda text: text.replace("\n", "\r\n"), identity=TOKEN_IDENTITY),
    "trailing tab": KubeconfigCase(transform=with_replacement("Config\n", "Config\t\n"), identity=TOKEN_IDENTITY),
    "tab before a value and a comment": KubeconfigCase(
        transform=with_replacement("kind: Config", "kind:\tConfig\t# x"), identity=TOKEN_IDENTITY
    ),
    "tab as indentation": KubeconfigCase(
        transform=lambda text: f"{text}x:\n\ty: z\n",
        kubectl_error="cannot start any token",
    ),
    "second document": KubeconfigCase(transform=lambda text: f"{text}---\n{{[ PLANTED\n", identity=TOKEN_IDENTITY),
    "document markers": KubeconfigCase(transform=lambda text: f"---\n{text}...\n", identity=TOKEN_IDENTITY),
    "duplicate field": KubeconfigCase(user="{token: PLANTED-one, token: PLANTED-two}", identity="Bearer PLANTED-two"),
    "unknown fields": KubeconfigCase(
        user=f"{{token: {TOKEN}, colour: 5}}", transform=lambda text: f"{text}x: 1\n5: y\n", identity=TOKEN_IDENTITY
    ),
    "aliases": KubeconfigCase(
        user="{<<: *a, as: bob}",
        transform=with_replacement("kind: Config", f"kind: Config\nx: &a {{token: {TOKEN}}}"),
        identity=f"{TOKEN_IDENTITY}, Impersonate-User: bob",
    ),
    "JSON with tabs": KubeconfigCase(
        user=f'{{\n\t"token": "{TOKEN}"\n}}',
        identity=TOKEN_IDENTITY,
    ),
    "no kind and apiVersion": KubeconfigCase(
        transform=with_replacement("apiVersion: v1\nkind: Config\n", ""), identity=TOKEN_IDENTITY
    ),
    "wrong kind": KubeconfigCase(
        transform=with_replacement("kind: Config", "kind: Pod"),
        kubectl_error='no kind "Pod"',
    ),
    "top-level list": KubeconfigCase(
        transform=lambda _: "- PLANTED\n",
        kubectl_error="cannot unmarshal array",
    ),
    "top-level string": KubeconfigCase(
        transform=lambda _: "PLANTED\n",
        kubectl_error=STRING_TYPE_ERROR,
    ),
    "contexts is not a list": KubeconfigCase(
        transform=lambda _: "contexts: {PLANTED: b}",
        kubectl_error="cannot unmarshal object",
    ),
    "duplicate user name": KubeconfigCase(
        transform=with_replacement("users: [", "users: [{name: u, user: {token: PLANTED-one}}, "),
        kubectl_error='duplicate name "u"',
    ),
    "null for a list": KubeconfigCase(
        transform=lambda text: f"{text}extensions: null\npreferences:\n", identity=TOKEN_IDENTITY
    ),
    "numeric token of an unused user": KubeconfigCase(
        transform=with_replacement("users: [", "users: [{name: z, user: {token: 5}}, "),
        kubectl_error=NUMBER_TYPE_ERROR,
    ),
    "user name like a date": KubeconfigCase(transform=with_user_name("2026-01-01"), identity=TOKEN_IDENTITY),
    "user name like a time": KubeconfigCase(transform=with_user_name("12:30:45"), identity=TOKEN_IDENTITY),
    "user name like an integer": KubeconfigCase(
        transform=with_user_name("1_000"),
        kubectl_error=NUMBER_TYPE_ERROR,
    ),
    "user name like an overflowing float": KubeconfigCase(transform=with_user_name("12e4567"), identity=TOKEN_IDENTITY),
    "user name like a float": KubeconfigCase(
        transform=with_user_name("12e45"),
        kubectl_error=NUMBER_TYPE_ERROR,
    ),
    "user named y": KubeconfigCase(
        transform=with_user_name("y"),
        kubectl_error="cannot unmarshal bool",
    ),
    "colon in the path": KubeconfigCase(
        kubeconfig_flag="at/12:00", files={"at/12:00": "$CONFIG"}, identity=TOKEN_IDENTITY
    ),
    "missing --kubeconfig file": KubeconfigCase(
        kubeconfig_flag="gone",
        kubectl_error="no such file",
    ),
    "unknown context": KubeconfigCase(
        context="prod",
        kubectl_error='"prod" does not exist',
    ),
    "no current context": KubeconfigCase(
        transform=with_replacement("current-context: here\n", ""), identity=ANONYMOUS, only_zktui_fails=True
    ),
    "empty file only": KubeconfigCase(transform=lambda _: "", identity=ANONYMOUS, only_zktui_fails=True),
    "anchor defined twice": KubeconfigCase(
        user=f"{{a: &t PLANTED-old, b: &t {TOKEN}, token: *t}}", identity=TOKEN_IDENTITY
    ),
    "Python 2 tag": KubeconfigCase(user=f"{{token: !!python/unicode {TOKEN}}}", identity=TOKEN_IDENTITY),
    "<< as a value": KubeconfigCase(transform=with_unknown_field("<<"), identity=TOKEN_IDENTITY),
    "recursive anchor": KubeconfigCase(
        transform=with_unknown_field("&a [*a]"),
        kubectl_error="contains itself",
    ),
    "billion laughs": KubeconfigCase(
        transform=with_unknown_field(BILLION_LAUGHS),
        kubectl_error="excessive aliasing",
    ),
    "deep nesting": KubeconfigCase(
        transform=with_unknown_field("[" * 50_000 + "]" * 50_000),
        kubectl_error="max depth",
    ),
    "infinity": KubeconfigCase(
        transform=with_unknown_field(".inf"),
        kubectl_error="unsupported value",
    ),
    **{
        f"text tagged as {tag}": KubeconfigCase(
            transform=with_unknown_field(f"!!{tag} PLANTED"),
            kubectl_error="cannot decode",
        )
        for tag in ("bool", "int", "timestamp")
    },
    "file used as a directory": KubeconfigCase(
        kubeconfig_env="token/x:config",
        kubectl_error="not a directory",
    ),
}

SERVER_CASES: dict[str, KubeconfigCase] = {
    "leaf certificate as CA": KubeconfigCase(
        cluster="{server: $ISSUED, certificate-authority-data: $LEAF}", identity=TOKEN_IDENTITY
    ),
    "sibling certificate as CA": KubeconfigCase(
        cluster="{server: $ISSUED, certificate-authority-data: $SIBLING}",
        kubectl_error="unknown authority",
    ),
    **{
        f"bundle with {name}": KubeconfigCase(cluster=BUNDLE_CLUSTER, files={"bundle": text}, identity=TOKEN_IDENTITY)
        for name, text in {
            "a damaged certificate first": f"{DAMAGED_CERTIFICATE}$PEM",
            "a damaged certificate last": f"$PEM{DAMAGED_CERTIFICATE}",
            "a truncated certificate first": f"{DAMAGED_CERTIFICATE[:33]}$PEM",
            "blank lines": "$SPACED",
        }.items()
    },
    **{
        f"bundle with {name}": KubeconfigCase(
            cluster=BUNDLE_CLUSTER,
            files={"bundle": text},
            kubectl_error="unable to load root",
        )
        for name, text in {"only a damaged certificate": DAMAGED_CERTIFICATE, "a BOM": "\ufeff$PEM"}.items()
    },
    "trailing newline in URL": KubeconfigCase(
        cluster=f'{{server: "$SERVER\\n", {CA_FIELD}}}',
    ),
    "tls-server-name with an empty label": KubeconfigCase(
        cluster=f"{{server: $SERVER, tls-server-name: .a, {CA_FIELD}}}",
        kubectl_error="x509",
    ),
    "plain HTTP sends no credentials": KubeconfigCase(cluster="{server: $PLAIN}", identity=ANONYMOUS),
    "plain HTTP with impersonation": KubeconfigCase(
        cluster="{server: $PLAIN}", user=f"{{token: {TOKEN}, as: bob}}", identity="Impersonate-User: bob"
    ),
    "plain HTTP with unknown user": KubeconfigCase(
        cluster="{server: $PLAIN}", transform=with_replacement("user: u}", "user: gone}"), identity=ANONYMOUS
    ),
    "no scheme": KubeconfigCase(cluster="{server: '$HOST'}", identity=ANONYMOUS),
    "path without scheme": KubeconfigCase(
        cluster="{server: '$HOST/pre'}",
        kubectl_error="must be a URL or a host:port pair",
    ),
    "trailing slash": KubeconfigCase(cluster=f"{{server: $SERVER/, {CA_FIELD}}}", identity=TOKEN_IDENTITY),
    "uppercase scheme": KubeconfigCase(cluster=f"{{server: '$CAPITALS', {CA_FIELD}}}", identity=TOKEN_IDENTITY),
    "unsupported scheme": KubeconfigCase(
        cluster="{server: 'ftp://$HOST'}",
        kubectl_error='unsupported protocol scheme "ftp"',
    ),
    "spaces around URL": KubeconfigCase(
        cluster=f"{{server: ' $SERVER ', {CA_FIELD}}}",
        kubectl_error="in host name",
    ),
    "credentials in URL": KubeconfigCase(
        cluster=f"{{server: '$LOGIN', {CA_FIELD}}}", identity="Basic bWU6UExBTlRFRC11cmw="
    ),
    "no server": KubeconfigCase(cluster=f"{{{CA_FIELD}}}", identity=ANONYMOUS, only_zktui_fails=True),
    "unknown cluster": KubeconfigCase(
        transform=with_replacement("cluster: c,", "cluster: gone,"),
        identity=ANONYMOUS,
        only_zktui_fails=True,
    ),
    "unknown CA": KubeconfigCase(
        cluster="{server: $SERVER}",
        kubectl_error="unknown authority",
    ),
    "CA file": KubeconfigCase(cluster="{server: $SERVER, certificate-authority: ca.pem}", identity=TOKEN_IDENTITY),
    "CA path relative to its kubeconfig": KubeconfigCase(
        kubeconfig_env="sub/first:config",
        files={
            "sub/first": "clusters: [{name: c, cluster: {server: $SERVER, certificate-authority: own.pem}}]",
            "sub/own.pem": "$PEM",
        },
        identity=TOKEN_IDENTITY,
    ),
    "CA file with empty CA data": KubeconfigCase(
        cluster="{server: $SERVER, certificate-authority: ca.pem, certificate-authority-data: ''}",
        identity=TOKEN_IDENTITY,
    ),
    "CA file with null CA data": KubeconfigCase(
        cluster="{server: $SERVER, certificate-authority: ca.pem, certificate-authority-data: }",
        identity=TOKEN_IDENTITY,
    ),
    "both CA file and CA data": KubeconfigCase(
        cluster=f"{{server: $SERVER, certificate-authority: ca.pem, {CA_FIELD}}}",
        kubectl_error="are both specified for c",
    ),
    "missing CA file": KubeconfigCase(
        cluster="{server: $SERVER, certificate-authority: gone.pem}",
        kubectl_error="no such file",
    ),
    "~ in a path": KubeconfigCase(
        cluster="{server: $SERVER, certificate-authority: ~/ca.pem}",
        kubectl_error="no such file",
    ),
    "CA file without PEM": KubeconfigCase(
        cluster="{server: $SERVER, certificate-authority: token}",
        kubectl_error="parse bytes as PEM",
    ),
    "CA data not base64-encoded": KubeconfigCase(
        cluster="{server: $SERVER, certificate-authority-data: '-----BEGIN CERTIFICATE-----PLANTED'}",
        kubectl_error="illegal base64 data",
    ),
    "newline in CA data": KubeconfigCase(
        cluster='{server: $SERVER, certificate-authority-data: "$CA\\n"}', identity=TOKEN_IDENTITY
    ),
    "space in CA data": KubeconfigCase(
        cluster='{server: $SERVER, certificate-authority-data: "$CA "}',
        kubectl_error="illegal base64",
    ),
    "tls-server-name in the certificate": KubeconfigCase(
        cluster=f"{{server: $SERVER, tls-server-name: localhost, {CA_FIELD}}}", identity=TOKEN_IDENTITY
    ),
    "tls-server-name not in the certificate": KubeconfigCase(
        cluster=f"{{server: $SERVER, tls-server-name: other, {CA_FIELD}}}",
        kubectl_error="not other",
    ),
    "unsupported proxy scheme": KubeconfigCase(
        cluster=f"{{server: $SERVER, proxy-url: 'ftp://me:PLANTED@$DEAD', {CA_FIELD}}}",
        kubectl_error='unsupported scheme "ftp"',
    ),
    "proxy refuses connections": KubeconfigCase(
        cluster=f"{{server: $SERVER, proxy-url: 'http://me:PLANTED@$DEAD', {CA_FIELD}}}",
        kubectl_error="was refused",
    ),
    "insecure flag true": KubeconfigCase(
        cluster="{server: $SERVER, insecure-skip-tls-verify: true}", identity=TOKEN_IDENTITY
    ),
    "insecure flag yes": KubeconfigCase(
        cluster="{server: $SERVER, insecure-skip-tls-verify: yes}", identity=TOKEN_IDENTITY
    ),
    "insecure flag with tls-server-name": KubeconfigCase(
        cluster="{server: $SERVER, insecure-skip-tls-verify: true, tls-server-name: x}", identity=TOKEN_IDENTITY
    ),
    "insecure flag null": KubeconfigCase(
        cluster="{server: $SERVER, insecure-skip-tls-verify: }",
        kubectl_error="unknown authority",
    ),
    "insecure flag as a string": KubeconfigCase(
        cluster="{server: $SERVER, insecure-skip-tls-verify: 'false'}",
        kubectl_error=STRING_TYPE_ERROR,
    ),
    "insecure flag as a number": KubeconfigCase(
        cluster="{server: $SERVER, insecure-skip-tls-verify: 1}",
        kubectl_error=NUMBER_TYPE_ERROR,
    ),
    "insecure flag with CA": KubeconfigCase(
        cluster=f"{{server: $SERVER, insecure-skip-tls-verify: true, {CA_FIELD}}}",
        kubectl_error="with the insecure flag is not allowed",
    ),
}
