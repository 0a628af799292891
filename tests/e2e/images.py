"""Builds the cluster's two images, pause and ZooKeeper 3.9, locally so that no image registry is needed.

Each is a docker-archive (a tar of manifest.json, a configuration and one layer) for `ctr images import`.

The ZooKeeper image has the layout of the official image, so manifests for that image run unchanged: user 1000
``zookeeper``, ``/apache-zookeeper-3.9.x-bin`` with its scripts on PATH, ``/conf``, ``/data``, ``/datalog``, ``/logs``,
a JRE, bash, hostname, numfmt, ps, pkill and nc. Debian comes from debootstrap, and the jars from Maven.
"""

import hashlib
import io
import json
import shutil
import subprocess
import tarfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from tests.e2e import cache, gobuild
from tests.e2e.gobuild import BuildError, ProgressCallback
from zktui.demo.kubelet import zk_distribution

HERE = Path(__file__).parent
DEBIAN_SUITE = "bookworm"
PACKAGES = ("openjdk-17-jre-headless", "netcat-openbsd", "procps", "hostname")
JAVA_HOME = "/usr/lib/jvm/java-17-openjdk-amd64"
ZOOKEEPER_HOME = f"/apache-zookeeper-{zk_distribution.ZOOKEEPER_VERSION}-bin"
UNUSED_DIRS = (
    *("usr/share/doc", "usr/share/man", "usr/share/info", "usr/share/locale", "usr/share/i18n"),
    *("var/cache/apt", "var/lib/apt/lists", "var/log", "proc", "sys", "dev", "run"),
)
"""Directories that are emptied, because four nodes each unpack the image and a server needs none of their contents."""

PAUSE_IMAGE = "docker.io/library/pause:e2e"
ZOOKEEPER_IMAGE = "docker.io/library/zookeeper:3.9"
VOLUME_IMAGE = "docker.io/library/zookeeper:3.9-volume"
"""The same files, with a VOLUME for `IMAGE_VOLUME`, as in Confluent's image."""
IMAGE_VOLUME = "/var/lib/zookeeper/data"
ARCHITECTURE = "amd64"


def get_archives() -> dict[str, Path]:
    """Return each image's archive path by image name. The archives may not exist yet."""
    recipe = Path(__file__)
    pause_dir = cache.get_entry_dir("image-pause", [recipe, *sorted((gobuild.MODULES_DIR / "pause").iterdir())])
    context = sorted(path for path in (HERE / "image").rglob("*") if path.is_file())
    zookeeper_dir = cache.get_entry_dir("image-zookeeper", [recipe, Path(zk_distribution.__file__), *context])
    return {PAUSE_IMAGE: pause_dir / "pause.tar", ZOOKEEPER_IMAGE: zookeeper_dir / "zookeeper.tar"}


def build(on_progress: ProgressCallback) -> None:
    """Build the images that are not cached. Requires root, for debootstrap. Raises `BuildError`."""
    archives = get_archives()
    start_time = time.monotonic()
    cache.ensure_built(archives[PAUSE_IMAGE].parent, _build_pause)
    if cache.ensure_built(
        archives[ZOOKEEPER_IMAGE].parent, lambda output_dir: _build_zookeeper(output_dir, on_progress)
    ):
        on_progress(f"images: made in {time.monotonic() - start_time:.0f} s")


def _build_pause(output_dir: Path) -> None:
    root = output_dir / "root"
    root.mkdir()
    gobuild.compile_package("pause", "e2e/pause", root / "pause")
    write_archive(root, output_dir / "pause.tar", {PAUSE_IMAGE: {"Entrypoint": ["/pause"], "User": "65535:65535"}})
    shutil.rmtree(root)


def _build_zookeeper(output_dir: Path, on_progress: ProgressCallback) -> None:
    root = output_dir / "root"
    on_progress(f"images: Debian {DEBIAN_SUITE} with a JRE, by debootstrap")
    install_debian(root, DEBIAN_SUITE, PACKAGES, on_progress)
    _install_zookeeper(root, _fetch_jars(on_progress))
    environment = {
        "PATH": f"{ZOOKEEPER_HOME}/bin:{JAVA_HOME}/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
        "JAVA_HOME": JAVA_HOME,
        "LANG": "C.UTF-8",
        "ZOOKEEPER_HOME": ZOOKEEPER_HOME,
        "ZOOCFGDIR": "/conf",
        "ZOO_CONF_DIR": "/conf",
        "ZOO_DATA_DIR": "/data",
        "ZOO_DATA_LOG_DIR": "/datalog",
        "ZOO_LOG_DIR": "/logs",
    }
    configuration = {
        "Env": [f"{name}={value}" for name, value in environment.items()],
        "Entrypoint": ["/docker-entrypoint.sh"],
        "Cmd": ["zkServer.sh", "start-foreground"],
        "WorkingDir": ZOOKEEPER_HOME,
    }
    images = {ZOOKEEPER_IMAGE: configuration, VOLUME_IMAGE: {**configuration, "Volumes": {IMAGE_VOLUME: {}}}}
    write_archive(root, output_dir / "zookeeper.tar", images)
    shutil.rmtree(root)


def install_debian(root: Path, suite: str, packages: Sequence[str], on_progress: ProgressCallback) -> None:
    """Install a minimal Debian with these packages into `root`, and write the log beside it."""
    gobuild.fetch_with_retries("Debian's packages", lambda: _bootstrap_debian(root, suite, packages), on_progress)
    for name in UNUSED_DIRS:
        shutil.rmtree(root / name, ignore_errors=True)
        (root / name).mkdir(parents=True, exist_ok=True)
    (root / "var/log/apt").mkdir()


def _bootstrap_debian(root: Path, suite: str, packages: Sequence[str]) -> None:
    shutil.rmtree(root, ignore_errors=True)  # left by an earlier attempt
    # In a private mount namespace, debootstrap's mounts vanish when it exits, even on SIGKILL. A leftover /proc mount
    # must never be deleted recursively.
    unshare = ("unshare", "--mount", "--fork", "--kill-child")
    options = ("--variant=minbase", "--merged-usr", f"--include={','.join(packages)}")
    run_tool(*unshare, "debootstrap", *options, suite, str(root), log=root.with_name("debootstrap.log"))


def _fetch_jars(on_progress: ProgressCallback) -> Path:
    """Return the directory with ZooKeeper's jars, from the cache that the embedded cluster also uses."""
    home = zk_distribution.get_cache_dir()
    if not (home / "lib").is_dir():
        try:
            zk_distribution.fill_cache(home, on_progress)
        except zk_distribution.MissingSoftwareError as error:
            raise BuildError(str(error)) from error
    return home / "lib"


def _install_zookeeper(root: Path, jars: Path) -> None:
    home = root / ZOOKEEPER_HOME.removeprefix("/")
    shutil.copytree(HERE / "image" / "bin", home / "bin")
    shutil.copytree(jars, home / "lib")
    shutil.copy2(HERE / "image" / "docker-entrypoint.sh", root / "docker-entrypoint.sh")
    (home / "conf").mkdir()
    shutil.copy2(HERE / "image" / "logback.xml", home / "conf" / "logback.xml")
    # The home is in the root directory, as in the official image. The tutorial's image had it at /opt/zookeeper.
    (root / "opt" / "zookeeper").mkdir(parents=True)
    run_tool("chroot", str(root), "groupadd", "--gid", "1000", "zookeeper")
    run_tool("chroot", str(root), "useradd", "--uid", "1000", "--gid", "1000", "--home-dir", "/data", "zookeeper")
    for name in ("conf", "data", "datalog", "logs", IMAGE_VOLUME.removeprefix("/")):
        (root / name).mkdir(parents=True)
        shutil.chown(root / name, 1000, 1000)
    shutil.copy2(HERE / "image" / "logback.xml", root / "conf" / "logback.xml")


def write_archive(root: Path, output: Path, configurations: Mapping[str, Mapping[str, Any]]) -> None:
    """Write the directory `root` as the only layer of each image in `configurations`, by name."""
    layer = output.with_suffix(".layer")
    run_tool("tar", "--numeric-owner", "--sort=name", "--mtime=@0", "-C", str(root), "-cf", str(layer), ".")
    with layer.open("rb") as content:
        digest = hashlib.file_digest(content, "sha256").hexdigest()
    image = {
        "architecture": ARCHITECTURE,
        "os": "linux",
        "created": "1970-01-01T00:00:00Z",
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]},
        "history": [{"created": "1970-01-01T00:00:00Z", "created_by": "tests/e2e"}],
    }
    with tarfile.open(output, "w") as archive:
        archive.add(layer, "layer.tar")
        manifest = []
        for name, configuration in configurations.items():
            config = json.dumps({**image, "config": configuration}).encode()
            config_name = f"{hashlib.sha256(config).hexdigest()}.json"
            _add_file(archive, config_name, config)
            manifest.append({"Config": config_name, "RepoTags": [name], "Layers": ["layer.tar"]})
        _add_file(archive, "manifest.json", json.dumps(manifest).encode())
    layer.unlink()


def _add_file(archive: tarfile.TarFile, name: str, data: bytes) -> None:
    entry = tarfile.TarInfo(name)
    entry.size = len(data)
    archive.addfile(entry, io.BytesIO(data))


def run_tool(*command: str, log: Path | None = None) -> None:
    result = subprocess.run(
        ["nice", "-n", "19", *command], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    if log is not None:
        log.write_text(result.stdout + result.stderr)
    if result.returncode != 0:
        raise BuildError(
            f"{' '.join(command)} ended with {result.returncode}:\n{(result.stdout + result.stderr)[-4000:]}"
        )
