"""The `oidc` auth-provider: uses the kubeconfig's ID token, refreshes it at the issuer and writes it back.

The official Python client is not used for this, because it does not verify the issuer's identity when it fetches the
discovery document, and its errors contain the client secret. kubectl has removed all other auth-providers.
"""

import base64
import json
import os
import time
from collections.abc import Generator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple, cast
from urllib.parse import quote_plus, urlencode, urljoin, urlsplit

lazy import urllib3
lazy from urllib3 import Timeout, exceptions

from zktui.clients.kube.kubeconfig.loader import ResolvedContext
from zktui.clients.kube.kubeconfig.schema import AuthProvider
from zktui.clients.kube.net.hostname import is_valid_host
from zktui.clients.kube.net.http1 import get_remaining_time
from zktui.util.bounded_read import MAX_CREDENTIAL_BYTES, MAX_KUBECONFIG_BYTES, read_file
from zktui.util.debug_log import kube_log, log_request
from zktui.util.errors import CredentialsRejectedError, UsageError
from zktui.util.redact import register_secrets
from zktui.util.text import format_duration
lazy from zktui.clients.kube.auth.tls import TlsMaterial, create_ssl_context
lazy from zktui.clients.kube.kubeconfig import go_yaml
lazy from zktui.clients.kube.net.deadline import DeadlineConnection
lazy from zktui.clients.kube.net.pool import create_pool_manager
lazy from zktui.clients.kube.net.proxy import find_proxy
lazy from zktui.util.atomic_file import write_atomically

EXPIRY_LEEWAY = 10.0
"""A token counts as expired this many seconds before its expiry, as in kubectl."""
ISSUER_TIMEOUT = 10.0
"""Seconds to wait for each complete response from the issuer, including its redirects."""
MAX_REDIRECTS = 10
MAX_RESPONSE_BYTES = 1 << 20
_REMOVED_PROVIDER_HINTS = {
    "gcp": "Switch to gke-gcloud-auth-plugin by running `gcloud container clusters get-credentials`.",
    "azure": "Switch to kubelogin by running `kubelogin convert-kubeconfig`.",
}
_LOGIN_HINT = "Log in again with your provider's CLI."


class _IssuerResponse(NamedTuple):
    url: str
    status: int
    body: bytes
    location: str
    """The Location header of a redirect, or ""."""


class _Origin(NamedTuple):
    scheme: str
    host: str | None
    port: int


def validate_provider(provider: AuthProvider, user_label: str) -> None:
    """Raise `UsageError` for an auth-provider that kubectl rejects, even if it would not be used."""
    if provider.name != "oidc":
        provider_name = provider.name or "(none)"
        reason = f"The auth-provider {provider_name} of {user_label} is not supported."
        raise UsageError(reason, _REMOVED_PROVIDER_HINTS.get(provider.name, "Use an exec plugin instead."))
    for name in ("idp-issuer-url", "client-id"):
        if not provider.config.get(name):
            raise UsageError(f"The auth-provider oidc of {user_label} has no {name}.", "Fix the kubeconfig.")


def get_id_token(resolved: ResolvedContext, provider: AuthProvider, refresh_margin: float) -> tuple[str, float]:
    """Return an ID token and its expiry, refreshing it if possible when under `refresh_margin` seconds remain.

    Raises `UsageError` or `CredentialsRejectedError`.
    """
    config = provider.config
    user_label = resolved.user_label
    register_secrets(*(config.get(name, "") for name in ("id-token", "refresh-token", "client-secret")))
    token = config.get("id-token", "")
    expires_at = _parse_expiry(token, user_label) if token else 0.0
    if expires_at - time.time() > max(refresh_margin, EXPIRY_LEEWAY):
        return token, expires_at

    try:
        if not config.get("refresh-token"):
            problem = "has expired" if token else "is missing"
            reason = f"The id-token of {user_label} {problem}, and there is no refresh-token."
            raise CredentialsRejectedError(reason, _LOGIN_HINT)
        new_tokens = _refresh_tokens(config, user_label)
    except CredentialsRejectedError, UsageError:
        if expires_at - time.time() > EXPIRY_LEEWAY:
            return token, expires_at
        raise

    register_secrets(*new_tokens.values())
    if resolved.user_file is not None:
        # If the kubeconfig has changed or is not writable, this session still uses the new tokens.
        with suppress(OSError, ValueError, LookupError, TypeError, AttributeError):
            _save_tokens(resolved.user_file, resolved.context.user, new_tokens)
    return new_tokens["id-token"], _parse_expiry(new_tokens["id-token"], user_label)


def _parse_expiry(token: str, user_label: str) -> float:
    """Return the token's `exp` claim. The signature is not checked, since the API server does that."""
    try:
        _, claims, _ = token.split(".")
        padding = "=" * (-len(claims) % 4)
        payload = json.loads(base64.urlsafe_b64decode(claims + padding))
        return float(payload["exp"])
    except ValueError, KeyError, TypeError, OverflowError, RecursionError:
        reason = f"The id-token of {user_label} is not a valid JWT with an exp claim."
        raise CredentialsRejectedError(reason, _LOGIN_HINT) from None


def _refresh_tokens(config: Mapping[str, str], user_label: str) -> dict[str, str]:
    """Refresh the tokens at the issuer, and return the auth-provider config fields to update."""
    endpoint = _discover_token_endpoint(config, user_label)
    payload = _parse_response(_request_tokens(config, user_label, endpoint), user_label)

    token = payload.get("id_token")
    if not isinstance(token, str) or not token:
        raise _make_refresh_error(user_label, endpoint, "returned no id_token (the login needs the openid scope)")
    new_tokens = {"id-token": token}
    refresh_token = payload.get("refresh_token")
    if isinstance(refresh_token, str) and refresh_token:
        new_tokens["refresh-token"] = refresh_token
    return new_tokens


def _discover_token_endpoint(config: Mapping[str, str], user_label: str) -> str:
    issuer = config["idp-issuer-url"]
    discovery = _request(config, user_label, issuer.removesuffix("/") + "/.well-known/openid-configuration")
    endpoint = _parse_response(discovery, user_label).get("token_endpoint")
    if not isinstance(endpoint, str) or not endpoint:
        raise _make_refresh_error(user_label, issuer, "has no token_endpoint")
    return endpoint


def _request_tokens(config: Mapping[str, str], user_label: str, endpoint: str) -> _IssuerResponse:
    client_id = config["client-id"]
    secret = config.get("client-secret", "")
    form = {"grant_type": "refresh_token", "refresh_token": config["refresh-token"]}
    basic_auth = base64.b64encode(f"{quote_plus(client_id)}:{quote_plus(secret)}".encode()).decode()

    # Try both, like kubectl: some issuers accept the client secret only in a header, others only in the form. A request
    # without a response is not repeated, because an issuer may revoke the login if a refresh token is used twice.
    response = _request(config, user_label, endpoint, form=form, headers={"Authorization": f"Basic {basic_auth}"})
    if response.status == 200:
        return response
    form["client_id"] = client_id
    if secret:
        form["client_secret"] = secret
    return _request(config, user_label, endpoint, form=form)


def _request(
    config: Mapping[str, str],
    user_label: str,
    url: str,
    form: Mapping[str, str] | None = None,
    headers: Mapping[str, str] | None = None,
) -> _IssuerResponse:
    """GET the URL, or POST the form to it, and follow redirects. Raises `CredentialsRejectedError` or `UsageError`."""
    if not _is_url(url):
        raise CredentialsRejectedError(
            f"Cannot refresh the OIDC token of {user_label}: the issuer's URL is invalid.", _LOGIN_HINT
        )

    deadline = time.monotonic() + ISSUER_TIMEOUT
    for _ in range(MAX_REDIRECTS + 1):
        try:
            with _create_pool(config, url, user_label) as pool:
                response = _send(pool, url, form=form, headers=headers or {}, deadline=deadline)
        except (exceptions.HTTPError, OSError) as error:
            raise _make_refresh_error(user_label, url, _describe_error(error, is_write=form is not None)) from None
        if not response.location:
            return response
        if reason := _find_redirect_error(response, has_secrets=form is not None):
            raise _make_refresh_error(user_label, url, reason)
        url = urljoin(url, response.location)
    raise _make_refresh_error(user_label, url, f"redirected more than {MAX_REDIRECTS} times")


def _send(
    pool: urllib3.PoolManager, url: str, form: Mapping[str, str] | None, headers: Mapping[str, str], deadline: float
) -> _IssuerResponse:
    if form is None:
        method = "GET"
        body = None
    else:
        method = "POST"
        body = urlencode(form)
        headers = {"Content-Type": "application/x-www-form-urlencoded", **headers}

    timeout = Timeout(total=get_remaining_time(deadline))
    with (
        log_request(kube_log, f"{method} OIDC issuer {urlsplit(url).hostname}") as record,
        pool.request(method, url, body=body, headers=headers, timeout=timeout, preload_content=False) as response,
    ):
        record.outcome = str(response.status)
        location = response.get_redirect_location() or ""
        content = b"" if location else response.read(MAX_RESPONSE_BYTES)
        return _IssuerResponse(url, response.status, content, location)


def _find_redirect_error(response: _IssuerResponse, *, has_secrets: bool) -> str:
    """Return why the redirect must not be followed, or "". The target is not named, because it may hold a secret."""
    try:
        url = urljoin(response.url, response.location)
    except ValueError:
        url = ""
    if not _is_url(url):
        return "redirected to an invalid URL"

    source = _get_origin(response.url)
    target = _get_origin(url)
    if source.scheme == "https" and target.scheme == "http":
        return "redirected from https to http, which is not secure"
    if has_secrets and source != target:
        return "redirected the token request to another server, which must not receive the refresh token"
    if has_secrets and response.status not in (307, 308):  # the others turn a POST into a GET without the form
        return f"redirected the token request to a page (HTTP {response.status})"
    return ""


def _get_origin(url: str) -> _Origin:
    parts = urlsplit(url)
    default_port = 443 if parts.scheme == "https" else 80
    return _Origin(parts.scheme, parts.hostname, parts.port or default_port)


def _describe_error(error: Exception, *, is_write: bool) -> str:
    """Describe a failed request without the error's text, which may contain a proxy URL with a password."""
    if "CERTIFICATE_VERIFY_FAILED" in str(error):
        return "has an untrusted TLS certificate"
    if isinstance(error, exceptions.ReadTimeoutError | TimeoutError):
        reason = f"did not finish its response within {format_duration(ISSUER_TIMEOUT)}"
    elif isinstance(error, exceptions.ProtocolError):
        reason = "closed the connection before it finished its response"
    else:
        return "is unreachable"
    return f"{reason}, so it is unknown whether the refresh token was used" if is_write else reason


def _parse_response(response: _IssuerResponse, user_label: str) -> dict[str, Any]:
    if response.status != 200:
        raise _make_refresh_error(user_label, response.url, f"rejected the request (HTTP {response.status})")
    with suppress(ValueError, RecursionError):
        if isinstance(payload := json.loads(response.body), dict):
            return cast("dict[str, Any]", payload)
    raise _make_refresh_error(user_label, response.url, "did not return a JSON object")


def _is_url(url: str) -> bool:
    try:
        parts = urlsplit(url)
        return parts.scheme in ("http", "https") and is_valid_host(parts.hostname or "") and parts.port != 0
    except ValueError:
        return False


def _make_refresh_error(user_label: str, url: str, reason: str) -> CredentialsRejectedError:
    host = urlsplit(url).netloc.rpartition("@")[2]
    return CredentialsRejectedError(f"Cannot refresh the OIDC token of {user_label}: {host} {reason}.", _LOGIN_HINT)


def _create_pool(config: Mapping[str, str], url: str, user_label: str) -> urllib3.PoolManager:
    try:
        authority = base64.b64decode(config.get("idp-certificate-authority-data", ""), validate=True)
        if not authority and (file := config.get("idp-certificate-authority")):
            authority = read_file(file, MAX_CREDENTIAL_BYTES)
    except (OSError, ValueError) as error:
        cause = error.strerror if isinstance(error, OSError) else "it is not valid"
        reason = f"Cannot read the idp-certificate-authority of {user_label}: {cause}."
        raise UsageError(reason, "Fix the kubeconfig.") from None

    material = TlsMaterial(verify=True, ca_bundle=authority)
    ssl_context = create_ssl_context(material, cluster_label=f"the issuer of {user_label}")
    return create_pool_manager(find_proxy(url), {"ssl_context": ssl_context, "retries": False}, DeadlineConnection)


def _save_tokens(file: Path, user: str, new_tokens: Mapping[str, str]) -> None:
    """Write the new tokens to the kubeconfig, because a refresh token may be single-use and kubectl needs it too.

    Raises `OSError`.
    """
    file = file.resolve()
    with _lock_kubeconfig(file):
        try:
            document = go_yaml.load(read_file(file, MAX_KUBECONFIG_BYTES))
        except go_yaml.yaml.YAMLError:
            raise ValueError from None
        for entry in document["users"]:
            if entry.get("name") == user:
                entry["user"]["auth-provider"]["config"].update(new_tokens)
        write_atomically(file, go_yaml.dump(document).encode(), keep_permissions=True)


@contextmanager
def _lock_kubeconfig(file: Path) -> Generator[None]:
    """Hold kubectl's lock file for the kubeconfig, waiting up to one second for it."""
    lock = file.with_name(f"{file.name}.lock")
    for _ in range(20):
        try:
            os.close(os.open(lock, os.O_CREAT | os.O_EXCL, 0o600))
            break
        except FileExistsError:
            time.sleep(0.05)
    else:
        raise FileExistsError(lock)
    try:
        yield
    finally:
        lock.unlink(missing_ok=True)
