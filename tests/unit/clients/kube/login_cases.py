"""Authentication cases with kubectl's behavior for each, in the format of `kubeconfig_cases.py`."""

import json
from typing import Any

from tests.unit.clients.kube.kubeconfig_cases import (
    CA_FIELD,
    NUMBER_TYPE_ERROR,
    TOKEN,
    TOKEN_IDENTITY,
    KubeconfigCase,
    with_replacement,
)

V1, V1BETA1 = "client.authentication.k8s.io/v1", "client.authentication.k8s.io/v1beta1"
FILE_TOKEN = "PLANTED-in-a-file"


def make_plugin(status: Any = "", version: str = V1, prelude: str = "") -> dict[str, str]:
    """Return the files for an executable `plugin` that prints an ExecCredential with this status."""
    credential = {"apiVersion": version, "kind": "ExecCredential", "status": status or {"token": "PLANTED-plugged"}}
    return make_raw_plugin(json.dumps(credential), prelude)


def make_raw_plugin(text: str, prelude: str = "") -> dict[str, str]:
    return {"plugin": f"#!/bin/sh\n{prelude}\ncat <<'END'\n{text}\nEND\n"}


def make_exec_config(
    extra: str = "", command: str = "./plugin", version: str = V1, mode: str = "interactiveMode: Never,"
) -> str:
    return f"exec: {{command: {command}, apiVersion: {version}, {mode} {extra}}}"


PLUGIN_IDENTITY = "Bearer PLANTED-plugged"
EXEC_CREDENTIAL = json.dumps({"apiVersion": V1, "kind": "ExecCredential", "status": {"token": "PLANTED-plugged"}})
OIDC_FIELDS = "idp-issuer-url: $SERVER, client-id: k, client-secret: PLANTED-client"

LOGIN_CASES: dict[str, KubeconfigCase] = {
    "no credentials": KubeconfigCase(
        user="{}",
        kubectl_error="EOF",
    ),
    "unknown user": KubeconfigCase(
        transform=with_replacement("user: u}", "user: gone}"),
        kubectl_error="EOF",
    ),
    "numeric token": KubeconfigCase(
        user="{token: 123456}",
        kubectl_error=NUMBER_TYPE_ERROR,
    ),
    "token with trailing newline": KubeconfigCase(
        user='{token: "PLANTED\\n"}',
        kubectl_error="invalid header field value",
    ),
    "multi-line token": KubeconfigCase(
        user='{token: "PLANTED\\nPLANTED"}',
        kubectl_error="invalid header field",
    ),
    "token file": KubeconfigCase(user="{tokenFile: token}", identity=f"Bearer {FILE_TOKEN}"),
    "token file overrides token": KubeconfigCase(
        user=f"{{token: {TOKEN}, tokenFile: token}}", identity=f"Bearer {FILE_TOKEN}"
    ),
    "token with missing token file": KubeconfigCase(
        user=f"{{token: {TOKEN}, tokenFile: gone}}", identity=TOKEN_IDENTITY
    ),
    "missing token file": KubeconfigCase(
        user="{tokenFile: gone}",
        kubectl_error="no such file",
    ),
    "empty token file": KubeconfigCase(
        user="{tokenFile: void}",
        files={"void": "\n"},
        kubectl_error="",
    ),
    "password with umlauts": KubeconfigCase(
        user="{username: jürgen, password: PLANTED-straße}", identity="Basic asO8cmdlbjpQTEFOVEVELXN0cmHDn2U="
    ),
    "username without password": KubeconfigCase(user="{username: bob}", identity="Basic Ym9iOg=="),
    "password and token": KubeconfigCase(
        user=f"{{username: bob, password: PLANTED, token: {TOKEN}}}",
        kubectl_error="only one is allowed",
    ),
    "certificate": KubeconfigCase(
        user="{client-certificate-data: $CERT, client-key-data: $KEY}", identity="certificate of alice"
    ),
    "certificate in files": KubeconfigCase(
        user="{client-certificate: cert.pem, client-key: key.pem}", identity="certificate of alice"
    ),
    "certificate and token": KubeconfigCase(
        user=f"{{client-certificate: cert.pem, client-key-data: $KEY, token: {TOKEN}}}",
        identity=f"{TOKEN_IDENTITY}, certificate of alice",
    ),
    "certificate without a key": KubeconfigCase(
        user="{client-certificate-data: $CERT}",
        kubectl_error="client-key must be specified",
    ),
    "both certificate file and data": KubeconfigCase(
        user="{client-certificate-data: $CERT, client-certificate: cert.pem, client-key: key.pem}",
        kubectl_error="client-cert are both specified",
    ),
    "both key file and data": KubeconfigCase(
        user="{client-certificate-data: $CERT, client-key: key.pem, client-key-data: $KEY}",
        kubectl_error="client-key are both specified",
    ),
    "mismatched key": KubeconfigCase(
        user="{client-certificate-data: $CERT, client-key-data: $OTHER}",
        kubectl_error="private key does not match public key",
    ),
    "key is not PEM": KubeconfigCase(
        user="{client-certificate-data: $CERT, client-key-data: UExBTlRFRA==}",
        kubectl_error="failed to find any PEM data",
    ),
    "missing certificate file": KubeconfigCase(
        user="{client-certificate: gone.pem, client-key: key.pem}",
        kubectl_error="no such file",
    ),
    "impersonation with UID, groups and extras": KubeconfigCase(
        user=f"{{token: {TOKEN}, as: jürgen, as-uid: '7', as-groups: [a, b], as-user-extra: {{a/b: [c, d], 5%: [e]}}}}",
        identity=f"{TOKEN_IDENTITY}, Impersonate-Extra-5%25: e, "
        "Impersonate-Extra-A%2fb: c, Impersonate-Extra-A%2fb: d, "
        "Impersonate-Group: a, Impersonate-Group: b, Impersonate-Uid: 7, Impersonate-User: jürgen",
    ),
    "as-groups without as": KubeconfigCase(
        user=f"{{token: {TOKEN}, as-groups: [a]}}",
        kubectl_error="without impersonating a user",
    ),
    "gcp": KubeconfigCase(
        user="{auth-provider: {name: gcp, config: {access-token: PLANTED}}}",
        kubectl_error="gke-gcloud-auth-plugin",
    ),
    "azure with a token": KubeconfigCase(
        user=f"{{token: {TOKEN}, auth-provider: {{name: azure}}}}",
        kubectl_error="kubelogin",
    ),
    "oidc": KubeconfigCase(
        user=f"{{auth-provider: {{name: oidc, config: {{{OIDC_FIELDS}, id-token: $JWT}}}}}}", identity="Bearer $JWT"
    ),
    "token overrides oidc": KubeconfigCase(
        user=f"{{token: {TOKEN}, auth-provider: {{name: oidc, config: {{{OIDC_FIELDS}, id-token: $JWT}}}}}}",
        identity=TOKEN_IDENTITY,
    ),
    "oidc without an issuer": KubeconfigCase(
        user="{auth-provider: {name: oidc, config: {client-secret: PLANTED}}}",
        kubectl_error="Must provide idp-issuer-url",
    ),
    "oidc without any token": KubeconfigCase(
        user=f"{{auth-provider: {{name: oidc, config: {{{OIDC_FIELDS}}}}}}}",
        kubectl_error="cannot refresh without refresh-token",
    ),
    "oidc with a malformed token": KubeconfigCase(
        user=f"{{auth-provider: {{name: oidc, config: {{{OIDC_FIELDS}, id-token: PLANTED}}}}}}",
        kubectl_error="not a valid JWT",
    ),
    "oidc refresh": KubeconfigCase(
        user=f"{{auth-provider: {{name: oidc, config: {{{OIDC_FIELDS}, refresh-token: PLANTED-r, idp-{CA_FIELD}}}}}}}",
        identity="Bearer $JWT",
    ),
    "oidc with an invalid issuer URL": KubeconfigCase(
        user="{auth-provider: {name: oidc, config: {idp-issuer-url: here, client-id: k, refresh-token: PLANTED}}}",
        kubectl_error="unsupported protocol scheme",
    ),
    "oidc with an untrusted issuer": KubeconfigCase(
        user=f"{{auth-provider: {{name: oidc, config: {{{OIDC_FIELDS}, refresh-token: PLANTED-r}}}}}}",
        kubectl_error="unknown authority",
    ),
    **{
        f"oidc with the issuer {url}": KubeconfigCase(
            user=f"{{auth-provider: {{name: oidc, config: {{idp-issuer-url: '{url}', client-id: k, "
            "refresh-token: PLANTED}}}",
        )
        for url in ("https://[", "https://127.0.0.1:port")
    },
    "token with trailing tab": KubeconfigCase(user='{token: "PLANTED\\t"}', identity="Bearer PLANTED"),
    "token file with a BOM": KubeconfigCase(
        user="{tokenFile: saved}",
        files={"saved": "\ufeffPLANTED-by-notepad\r\n"},
        identity="Bearer \ufeffPLANTED-by-notepad",
    ),
    "token file and a stray password": KubeconfigCase(
        user="{tokenFile: token, password: PLANTED}", identity=f"Bearer {FILE_TOKEN}"
    ),
    "token file and a username": KubeconfigCase(
        user="{tokenFile: token, username: bob}",
        kubectl_error="but not both",
    ),
    "certificate followed by a damaged one": KubeconfigCase(
        user="{client-certificate: chain, client-key: key.pem}",
        files={"chain": "$ALICE-----BEGIN CERTIFICATE-----\nMIIB"},
        identity="certificate of alice",
    ),
    "empty certificate file": KubeconfigCase(
        user="{client-certificate: void, client-key: key.pem}",
        files={"void": ""},
        kubectl_error="failed to find any PEM data",
    ),
    "null character in a path": KubeconfigCase(
        user='{client-certificate: "certs\\0.pem", client-key: key.pem}',
        kubectl_error="invalid argument",
    ),
}

PLUGIN_CASES: dict[str, KubeconfigCase] = {
    **{
        f"output {name}": KubeconfigCase(
            user=f"{{{make_exec_config()}}}", files=make_raw_plugin(text), identity=PLUGIN_IDENTITY
        )
        for name, text in {
            "in YAML": f"apiVersion: {V1}\nkind: ExecCredential\nstatus:\n  token: PLANTED-plugged",
            "with a BOM": f"\ufeff{EXEC_CREDENTIAL}",
            "below a comment": f"# logged in\n{EXEC_CREDENTIAL}",
            "without a kind": EXEC_CREDENTIAL.replace('"kind"', '"sort"'),
            "with Go's field names": EXEC_CREDENTIAL.replace("kind", "Kind").replace("apiVersion", "APIVersion"),
        }.items()
    },
    "output in Latin-1": KubeconfigCase(
        user=f"{{{make_exec_config()}}}",
        files={"plugin": f"#!/bin/sh\nprintf '{EXEC_CREDENTIAL}'".replace("plugged", "plugged\\344")},
        identity=f"{PLUGIN_IDENTITY}\ufffd",
    ),
    **{
        f"expiry {expiry!r}": KubeconfigCase(
            user=f"{{{make_exec_config()}}}",
            files=make_plugin({"token": "PLANTED", "expirationTimestamp": expiry}),
            kubectl_error="parsing time",
        )
        for expiry in ("", "2099-01-01", "2099-01-01T00:00:00", "2099-01-01 00:00:00Z")
    },
    "null argument": KubeconfigCase(
        user=f"{{{make_exec_config('args: [null, b]')}}}",
        files=make_plugin(prelude='[ "$2" = b ] || exit 1'),
        identity=PLUGIN_IDENTITY,
    ),
    "= in an env name": KubeconfigCase(
        user="{" + make_exec_config("env: [{name: A=B, value: c}]") + "}",
        files=make_plugin(prelude='[ "$A" = B=c ] || exit 1'),
        identity=PLUGIN_IDENTITY,
    ),
    "v1": KubeconfigCase(user=f"{{{make_exec_config()}}}", files=make_plugin(), identity=PLUGIN_IDENTITY),
    "v1beta1 without interactiveMode": KubeconfigCase(
        user=f"{{{make_exec_config(version=V1BETA1, mode='')}}}",
        files=make_plugin(version=V1BETA1),
        identity=PLUGIN_IDENTITY,
    ),
    "v1 without interactiveMode": KubeconfigCase(
        user=f"{{{make_exec_config(mode='')}}}",
        files=make_plugin(),
        kubectl_error="interactiveMode must be specified",
    ),
    "no apiVersion": KubeconfigCase(
        user="{exec: {command: ./plugin}}",
        files=make_plugin(),
        kubectl_error="apiVersion must be specified",
    ),
    "v1alpha1": KubeconfigCase(
        user=f"{{{make_exec_config(version='client.authentication.k8s.io/v1alpha1')}}}",
        files=make_plugin(),
        kubectl_error="invalid apiVersion",
    ),
    "no command": KubeconfigCase(
        user=f"{{exec: {{apiVersion: {V1}}}}}",
        kubectl_error="command must be specified",
    ),
    "missing executable": KubeconfigCase(
        user=f"{{{make_exec_config('installHint: PLEASE get it', command='./gone')}}}",
        kubectl_error="no such file",
    ),
    "not in $PATH": KubeconfigCase(
        user=f"{{{make_exec_config(command='zktui-has-no-such-plugin')}}}",
        kubectl_error="executable zktui-has-no-such-plugin not found",
    ),
    "overridden by a token": KubeconfigCase(
        user=f"{{token: {TOKEN}, {make_exec_config()}}}", files=make_plugin(prelude="exit 1"), identity=TOKEN_IDENTITY
    ),
    "overridden by basic auth": KubeconfigCase(
        user=f"{{username: bob, {make_exec_config()}}}", files=make_plugin(prelude="exit 1"), identity="Basic Ym9iOg=="
    ),
    "overridden by a certificate": KubeconfigCase(
        user=f"{{client-certificate: cert.pem, client-key: key.pem, {make_exec_config()}}}",
        files=make_plugin(prelude="exit 1"),
        identity="certificate of alice",
    ),
    "combined with auth-provider": KubeconfigCase(
        user=f"{{auth-provider: {{name: oidc}}, {make_exec_config()}}}",
        files=make_plugin(),
        kubectl_error="in combination with an exec plugin",
    ),
    "non-zero exit code": KubeconfigCase(
        user=f"{{{make_exec_config()}}}",
        files=make_plugin(prelude="echo PLANTED; echo please log in >&2; exit 3"),
        kubectl_error="failed with exit code 3",
    ),
    "output is not an ExecCredential": KubeconfigCase(
        user=f"{{{make_exec_config()}}}",
        files={"plugin": "#!/bin/sh\necho PLANTED"},
        kubectl_error="decoding stdout",
    ),
    "output with wrong apiVersion": KubeconfigCase(
        user=f"{{{make_exec_config()}}}",
        files=make_plugin(version=V1BETA1),
        kubectl_error="plugin returned version",
    ),
    "output with a certificate": KubeconfigCase(
        user=f"{{{make_exec_config()}}}",
        files=make_plugin({"clientCertificateData": "$PEMCERT", "clientKeyData": "$PEMKEY"}),
        identity="certificate of alice",
    ),
    "output with a key but no certificate": KubeconfigCase(
        user=f"{{{make_exec_config()}}}",
        files=make_plugin({"clientKeyData": "PLANTED"}),
        kubectl_error="only certificate or key",
    ),
    "output without credentials": KubeconfigCase(
        user=f"{{{make_exec_config()}}}",
        files=make_plugin({"token": ""}),
        kubectl_error="didn't return a token",
    ),
    "leaves a background process": KubeconfigCase(
        user=f"{{{make_exec_config()}}}", files=make_plugin(prelude="sleep 2 >/dev/null &"), identity=PLUGIN_IDENTITY
    ),
    "receives env variables": KubeconfigCase(
        user=f"{{{make_exec_config('env: [{name: A, value: b}, {name: C}]')}}}",
        files=make_plugin(prelude='[ "$A-$C-" = b-- ] || exit 9'),
        identity=PLUGIN_IDENTITY,
    ),
    "interactive without a terminal": KubeconfigCase(
        user=f"{{{make_exec_config(mode='interactiveMode: Always,')}}}",
        files=make_plugin(),
        kubectl_error="standard input is not a terminal",
    ),
}
