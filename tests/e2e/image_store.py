"""The initial containerd store of every node: both images, imported and unpacked once and then cached.

Each node's store consists of hard links to these files, which is safe because image layers are read-only. Importing the
images on every node would cost ten CPU seconds and gigabytes of writes per cluster.
"""

import json
import subprocess
from pathlib import Path

from tests.e2e import cache, gobuild, images
from tests.e2e.gobuild import BuildError, ProgressCallback

HERE = Path(__file__).parent
CONTAINERD_SOCKET = "/run/containerd/containerd.sock"
CACHE_NAME = "node-store"


def get_store_dir() -> Path:
    """Return the store's cache directory. It may not exist yet."""
    image_keys = [path.parent.name for path in images.get_archives().values()]
    return cache.get_entry_dir(
        CACHE_NAME, [*image_keys, gobuild.get_bin_dir("containerd").name, Path(__file__), HERE / "image_store.sh"]
    )


def build(on_progress: ProgressCallback) -> None:
    """Build the store unless it is cached. Requires root. Raises `BuildError`."""
    if cache.ensure_built(get_store_dir(), _import_images):
        on_progress("images: unpacked for the nodes")


def _import_images(output_dir: Path) -> None:
    config_path = output_dir / "containerd.toml"
    config_path.write_text(render_containerd_config(output_dir / "containerd", output_dir / "cni"))
    unshare = ["unshare", "--fork", "--kill-child", "--pid", "--mount", "--mount-proc"]
    command = [
        *unshare,
        HERE / "image_store.sh",
        output_dir,
        gobuild.get_bin_dir("containerd"),
        *images.get_archives().values(),
    ]
    result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise BuildError(f"the images were not imported:\n{(result.stdout + result.stderr)[-4000:]}")


def render_containerd_config(root: Path, cni_dir: Path) -> str:
    """Return a containerd configuration with its data under `root` and its CNI configuration in `cni_dir`."""
    unused = ["io.containerd.nri.v1.nri", "io.containerd.internal.v1.opt", "io.containerd.internal.v1.tracing"]
    unused += [f"io.containerd.snapshotter.v1.{kind}" for kind in ("blockfile", "btrfs", "devmapper", "erofs", "zfs")]
    # Without CAP_SYS_RESOURCE a sandbox cannot lower its OOM score, and runc fails with "can't get final child's PID
    # from pipe". restrict_oom_score_adj keeps the score within the permitted range.
    return f"""version = 3
root = "{root}"
state = "/run/containerd"
disabled_plugins = {json.dumps(unused)}
[grpc]
address = "{CONTAINERD_SOCKET}"
[plugins."io.containerd.cri.v1.images"]
snapshotter = "overlayfs"
[plugins."io.containerd.cri.v1.images".pinned_images]
sandbox = "{images.PAUSE_IMAGE}"
[plugins."io.containerd.cri.v1.runtime"]
restrict_oom_score_adj = true
[plugins."io.containerd.cri.v1.runtime".cni]
bin_dirs = ["{gobuild.get_bin_dir("cni")}"]
conf_dir = "{cni_dir}"
[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
"""
