"""Builds the cluster's binaries from Go modules, at the versions pinned in ``go/*/go.mod`` and ``go.sum``.

Each directory under ``go`` is a module whose ``tool`` lines list the binaries to build. A module without such lines is
itself a program.

Wrapper modules are needed because the go.mod files of etcd and Kubernetes contain replace directives, which `go install
…@version` rejects. They are separate because one shared module would mix their dependency versions. Kubernetes' staging
modules (k8s.io/api, …) are replaced with their published versions.
"""

import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from tests.e2e import cache

MODULES_DIR = Path(__file__).parent / "go"
KUBERNETES_VERSION = "v1.37.2"
KUBERNETES_DIR_ENV = "ZKTUI_KUBERNETES"
"""The environment variable that points to the binaries of another Kubernetes release, to use instead of this build."""
CONTROL_PLANE_MODULES = ("kubernetes", "etcd")
SIMULATED_NODE_MODULES = ("kwok",)
REAL_NODE_MODULES = ("containerd", "cni", "coredns")

BINARY_NAMES = {"go.etcd.io/etcd/server/v3": "etcd"}
"""The names of the binaries whose package path does not end in their name."""

KWOK_STAGES = ("node/fast", "node/heartbeat-with-lease", "pod/fast")
"""The stages with which kwok simulates a node and its pods. Without them, its nodes stay Unknown."""

ProgressCallback = Callable[[str], None]


class BuildError(Exception):
    """A component could not be built. The message ends with the build tool's output."""


def get_bin_dir(module: str) -> Path:
    """Return the directory for a module's binaries. It may not exist yet."""
    if module == "kubernetes" and (override := os.environ.get(KUBERNETES_DIR_ENV)):
        return Path(override).resolve(strict=True)
    folder = MODULES_DIR / module
    return cache.get_entry_dir(module, [*sorted(folder.iterdir()), " ".join(_get_build_flags()), *KWOK_STAGES])


def build(modules: tuple[str, ...], on_progress: ProgressCallback) -> None:
    """Build the modules that are not cached. Each takes minutes the first time. Raises `BuildError`."""
    for module in modules:
        start_time = time.monotonic()
        if cache.ensure_built(
            get_bin_dir(module), lambda output_dir, module=module: _build_module(module, output_dir, on_progress)
        ):
            on_progress(f"{module}: built in {time.monotonic() - start_time:.0f} s")


def _get_build_flags() -> list[str]:
    # Clients display and compare the server's version, which a plain `go build` leaves at v0.0.0.
    package = "k8s.io/component-base/version"
    major, minor, _ = KUBERNETES_VERSION.removeprefix("v").split(".")
    values = {"gitVersion": KUBERNETES_VERSION, "gitMajor": major, "gitMinor": minor, "gitTreeState": "clean"}
    stamps = " ".join(f"-X {package}.{name}={value}" for name, value in values.items())
    return ["-trimpath", "-ldflags", f"-s -w {stamps}"]


def _build_module(module: str, output_dir: Path, on_progress: ProgressCallback) -> None:
    folder = MODULES_DIR / module
    go_mod = json.loads(_run_go(folder, "mod", "edit", "-json"))
    tools = [str(tool["Path"]) for tool in go_mod.get("Tool", ())]
    packages = tools or [str(go_mod["Module"]["Path"])]
    # All downloads happen in this step.
    fetch_with_retries(f"the modules of {module}", lambda: _run_go(folder, "list", "-deps", *packages), on_progress)
    for tool in packages:
        name = BINARY_NAMES.get(tool, tool.rpartition("/")[2])
        on_progress(f"{module}: building {name}")
        compile_package(module, tool, output_dir / name)
    if module == "kwok":
        _write_kwok_stages(folder, output_dir / "stages.yaml")


def fetch_with_retries(
    description: str,
    fetch: Callable[[], object],
    on_progress: ProgressCallback,
    delays: tuple[float, ...] = (5.0, 20.0),
) -> None:
    """Call `fetch`, and retry after each of the `delays` (in seconds) if it fails. The last failure is raised."""
    for delay in delays:
        try:
            fetch()
        except BuildError as error:
            on_progress(f"could not fetch {description}, retrying in {delay:.0f} s: {str(error).splitlines()[-1]}")
            time.sleep(delay)
        else:
            return
    fetch()


def compile_package(module: str, package: str, output: Path) -> None:
    """Compile one package of the module to the file `output`. Raises `BuildError`."""
    _run_go(MODULES_DIR / module, "build", *_get_build_flags(), "-o", str(output), package)


def _run_go(folder: Path, *arguments: str) -> str:
    # Static binaries do not depend on the C library of the machine that filled the cache.
    environment = dict(os.environ) | {"CGO_ENABLED": "0", "GOWORK": "off"}
    result = subprocess.run(
        ["nice", "-n", "19", "go", *arguments],
        cwd=folder,
        env=environment,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    if result.returncode != 0:
        raise BuildError(f"go {' '.join(arguments)} in {folder}:\n{result.stderr.strip()[-4000:]}")
    return result.stdout


def _write_kwok_stages(folder: Path, output: Path) -> None:
    """Concatenate the default stages from kwok's module into one file."""
    source = Path(_run_go(folder, "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/kwok").strip(), "kustomize", "stage")
    files = [path for stage in KWOK_STAGES for path in sorted((source / stage).glob("*.yaml"))]
    output.write_text("\n---\n".join(path.read_text() for path in files if path.name != "kustomization.yaml"))
