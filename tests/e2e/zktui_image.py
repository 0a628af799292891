"""Builds the Dockerfile on a local stand-in for its base image, so that no image registry is needed.

`python -m tests.e2e.zktui_image` fills the cache. With `--base`, it prints the stand-in for `make image BASE=`.
"""

import argparse
import shutil
import ssl
import tempfile
from pathlib import Path

from hatchling.builders.wheel import WheelBuilder

from tests.e2e import cache, conda, gobuild, images
from tests.e2e.__main__ import log_progress, print_stdout
from tests.e2e.cluster import REPO_ROOT

IMAGE = "docker.io/library/zktui:e2e"
DEBIAN_SUITE = "trixie"
PYTHON_PACKAGE = "python=3.15"
PYTHON_PREFIX = "/opt/python"
TOOLS = ("buildah", "micromamba")
CA_BUNDLE = "/etc/ssl/certs/ca-certificates.crt"
CONTEXT_FILES = ("Dockerfile", ".dockerignore", "requirements.lock")


def list_missing_tools() -> list[str]:
    return [tool for tool in TOOLS if not shutil.which(tool)]


def build_base() -> str:
    """Return the stand-in's name for buildah. Like the official image, it has python and pip in /usr/local/bin."""

    def populate(output_dir: Path) -> None:
        root = output_dir / "root"
        log_progress(f"images: Debian {DEBIAN_SUITE} by debootstrap, with Python from conda-forge")
        images.install_debian(root, DEBIAN_SUITE, ("ca-certificates",), log_progress)
        prefix = root / PYTHON_PREFIX.removeprefix("/")
        conda.create_environment(prefix, "--always-copy", "--relocate-prefix", PYTHON_PREFIX, PYTHON_PACKAGE)
        images.run_tool("chroot", str(root), f"{PYTHON_PREFIX}/bin/python3", "-m", "venv", "/usr/local")
        # pip must trust what this machine trusts, such as the CA of a proxy.
        shutil.copyfile(ssl.get_default_verify_paths().cafile or CA_BUNDLE, root / CA_BUNDLE.removeprefix("/"))
        environment = ["PATH=/usr/local/bin:/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin", f"PIP_CERT={CA_BUNDLE}"]
        images.write_archive(root, output_dir / "base.tar", {"localhost/python:e2e": {"Env": environment}})
        shutil.rmtree(root)

    target = cache.get_entry_dir("image-python", [Path(__file__), Path(images.__file__)])
    cache.ensure_built(target, populate)
    return f"docker-archive:{target / 'base.tar'}"


def build() -> Path:
    """Return the archive of the checkout's image. It touches neither dist/ nor buildah's own storage."""
    base = build_base()
    with tempfile.TemporaryDirectory(prefix="zktui-image-") as folder:
        context = Path(folder, "context")
        (context / "dist").mkdir(parents=True)
        inputs = [Path(shutil.copy(REPO_ROOT / name, context)) for name in CONTEXT_FILES]
        (wheel,) = WheelBuilder(str(REPO_ROOT)).build(directory=str(context / "dist"), versions=["standard"])
        storage = ("--root", f"{folder}/root", "--runroot", f"{folder}/run", "--storage-driver", "vfs")

        def populate(output_dir: Path) -> None:
            log_progress("images: zktui, by buildah")
            tag = f"docker-archive:{output_dir / 'zktui.tar'}:{IMAGE}"
            command = ("buildah", *storage, "build", "--isolation=chroot", "--from", base, "--tag", tag, str(context))
            gobuild.fetch_with_retries("the image's packages", lambda: images.run_tool(*command), log_progress)

        target = cache.get_entry_dir("image-zktui", [base, Path(wheel), *inputs])
        cache.ensure_built(target, populate)
    return target / "zktui.tar"


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="python -m tests.e2e.zktui_image", description=__doc__)
    parser.add_argument("--base", action="store_true", help="build only the base, and print its name")
    if parser.parse_args().base:
        print_stdout(build_base())
    elif not list_missing_tools():  # otherwise, the image's tests say why they are skipped
        build()
