"""Discovery of Java and ZooKeeper 3.9, and the download of ZooKeeper into zktui's cache with Maven.

The search order is `ZOOKEEPER_HOME` (an Apache release), a system package, and the cache under `$XDG_CACHE_HOME/zktui`.
An empty cache is filled with `mvn`. Nothing else is downloaded.
"""

import os
import re
import shutil
import subprocess
import tempfile
import zipfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from zktui.demo.kubelet import jvm_class_archive

ZOOKEEPER_VERSION = "3.9.7"
MIN_ZOOKEEPER_VERSION = (3, 9)
MIN_JAVA_RELEASE = 11
"""ZooKeeper 3.9 runs on Java 8, but `jdk.net.hosts.file` needs Java 9, and 11 is the oldest LTS release with it."""

DEPENDENCIES = (
    f"org.apache.zookeeper:zookeeper:{ZOOKEEPER_VERSION}",
    "io.dropwizard.metrics:metrics-core:4.1.12.1",
    "org.xerial.snappy:snappy-java:1.1.10.5",
    "org.eclipse.jetty:jetty-server:9.4.58.v20250814",
    "org.eclipse.jetty:jetty-servlet:9.4.58.v20250814",
    "commons-cli:commons-cli:1.5.0",
    "ch.qos.logback:logback-classic:1.3.15",
    "com.fasterxml.jackson.core:jackson-databind:2.22.3",
    "org.jline:jline:3.30.14",
)
"""The artifacts that a server and `zkCli.sh` need.

These are ZooKeeper and its `provided` or optional dependencies, in the versions of ZooKeeper's parent POM.
"""

EXCLUDED_ARTIFACTS = ("netty-tcnative-boringssl-static", "netty-transport-native-epoll")
"""Netty's native libraries, which are by far the largest files. Demo members use NIO."""

COPY_GOAL = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies"
SYSTEM_INSTALL_DIRS = (Path("/usr/share/zookeeper"), Path("/usr/share/java"), Path("/opt/zookeeper"))

ProgressCallback = Callable[[str], None]


class MissingSoftwareError(Exception):
    """Java, Maven or ZooKeeper is missing or too old. The message explains what to install."""


@dataclass(frozen=True)
class ZooKeeperDistribution:
    """A Java executable and the ZooKeeper that it runs. `version` is ZooKeeper's, such as `3.9.7`."""

    java: Path
    classpath: str
    version: str
    cds_flags: tuple[str, ...] = ()
    """The JVM flags for class data sharing, which avoids loading the classes on every start."""


def find_distribution(on_progress: ProgressCallback, environ: Mapping[str, str] = os.environ) -> ZooKeeperDistribution:
    """Find the Java and ZooKeeper to run members with. As a last resort, fill the cache, which takes minutes.

    This blocks, so call it in a thread. Raise `MissingSoftwareError` on failure.
    """
    distribution = _locate_or_download(on_progress, environ)
    cache_root = get_cache_dir(environ).parent
    cds_flags = jvm_class_archive.get_cds_flags(distribution.java, distribution.classpath, cache_root)
    return replace(distribution, cds_flags=cds_flags)


def needs_download(environ: Mapping[str, str]) -> bool:
    """Return whether `find_distribution` would run Maven."""
    if environ.get("ZOOKEEPER_HOME") or (get_cache_dir(environ) / "lib").is_dir():
        return False
    return not any(_find_installation(directory) for directory in SYSTEM_INSTALL_DIRS)


def _locate_or_download(on_progress: ProgressCallback, environ: Mapping[str, str]) -> ZooKeeperDistribution:
    java = find_java(environ)
    home = environ.get("ZOOKEEPER_HOME")
    if home:
        install = _find_installation(Path(home))
        if install is None:
            minimum = _format_version(MIN_ZOOKEEPER_VERSION)
            raise MissingSoftwareError(f"ZOOKEEPER_HOME={home} does not contain ZooKeeper {minimum} or later.")
        return ZooKeeperDistribution(java, *install)
    for install_dir in SYSTEM_INSTALL_DIRS:
        install = _find_installation(install_dir)
        if install is not None:
            return ZooKeeperDistribution(java, *install)
    cache = get_cache_dir(environ)
    if not (cache / "lib").is_dir():
        fill_cache(cache, on_progress, environ)
    return ZooKeeperDistribution(java, str(cache / "lib" / "*"), ZOOKEEPER_VERSION)


# -- Java --------------------------------------------------------------------------------------------------


def find_java(environ: Mapping[str, str] = os.environ) -> Path:
    """Return the `java` in `JAVA_HOME`, or else on `PATH`. Raise `MissingSoftwareError` if it is missing or too old."""
    advice = f"Install Java {MIN_JAVA_RELEASE} or later (on Debian: apt-get install default-jre-headless)"
    home = environ.get("JAVA_HOME")
    if home:
        java = Path(home, "bin", "java")
        if not os.access(java, os.X_OK):
            raise MissingSoftwareError(f"JAVA_HOME={home} does not contain bin/java. {advice}, or correct JAVA_HOME.")
    else:
        on_path = shutil.which("java", path=environ.get("PATH"))
        if on_path is None:
            raise MissingSoftwareError(
                f"ZooKeeper needs Java, and there is no java on PATH. {advice}, or set JAVA_HOME."
            )
        java = Path(on_path)
    release = read_java_release(java)
    if release < MIN_JAVA_RELEASE:
        raise MissingSoftwareError(f"{java} is Java {release}, which is too old. {advice}.")
    return java


def read_java_release(java: Path) -> int:
    """Return the feature release (8, 11, 17, ...) from `java -version`. Raise `MissingSoftwareError` on failure."""
    try:
        result = subprocess.run(  # noqa: S603 - the user's own java
            [java, "-version"], capture_output=True, text=True, timeout=60, check=False
        )
    except (OSError, subprocess.TimeoutExpired) as exc:
        raise MissingSoftwareError(f"{java} failed to run: {exc}") from exc
    match = re.search(r'version "(?:1\.)?(\d+)', result.stderr + result.stdout)
    if match is None:
        raise MissingSoftwareError(f"{java} -version did not print a version: {result.stderr.strip()[:200]}")
    return int(match[1])


# -- an installed ZooKeeper ----------------------------------------------------------------------------------


def _format_version(version: tuple[int, ...]) -> str:
    return ".".join(map(str, version))


def _find_installation(home: Path) -> tuple[str, str] | None:
    """Return the class path and version of a sufficiently new ZooKeeper in the directory, or None."""
    for jar_dir in (home / "lib", home):
        for jar in sorted(jar_dir.glob("zookeeper*.jar")):
            version = read_jar_version(jar)
            if version is None or tuple(map(int, version.split(".")[:2])) < MIN_ZOOKEEPER_VERSION:
                continue
            return _build_classpath(jar_dir), version
    return None


def _build_classpath(jar_dir: Path) -> str:
    # Debian keeps the jars of all Java packages in this directory. The Class-Path in the manifest of zookeeper.jar
    # lists the ones that the server needs.
    return str(jar_dir / ("zookeeper.jar" if jar_dir == Path("/usr/share/java") else "*"))


def read_jar_version(jar: Path) -> str | None:
    """Return the version of a ZooKeeper server jar from its manifest or file name, or None for any other file."""
    try:
        with zipfile.ZipFile(jar) as archive:
            if "org/apache/zookeeper/server/quorum/QuorumPeerMain.class" not in archive.namelist():
                return None
            manifest = archive.read("META-INF/MANIFEST.MF").decode("utf-8", "replace")
    except OSError, KeyError, zipfile.BadZipFile:
        return None
    match = re.search(r"^(?:Implementation|Bundle)-Version: *(\d+\.\d+\.\d+)", manifest, re.MULTILINE)
    match = match or re.search(r"-(\d+\.\d+\.\d+)", jar.name)
    return match[1] if match else None


# -- zktui's cache ---------------------------------------------------------------------------------------


def get_cache_dir(environ: Mapping[str, str] = os.environ) -> Path:
    """Return the directory of the cached ZooKeeper, `$XDG_CACHE_HOME/zktui/zookeeper-3.9.7`. It may not exist yet."""
    base = environ.get("XDG_CACHE_HOME") or Path(environ.get("HOME") or Path.home(), ".cache")
    return Path(base, "zktui", f"zookeeper-{ZOOKEEPER_VERSION}")


def fill_cache(cache: Path, on_progress: ProgressCallback, environ: Mapping[str, str] = os.environ) -> None:
    """Copy ZooKeeper and its dependencies into the `lib` directory of `cache` with Maven.

    The directory appears with a single rename, so the operation is atomic and safe to run concurrently.
    """
    maven = shutil.which("mvn", path=environ.get("PATH"))
    if maven is None:
        minimum = _format_version(MIN_ZOOKEEPER_VERSION)
        raise MissingSoftwareError(
            f"ZooKeeper {minimum} is not installed, and mvn is not on PATH to download it. Install "
            "Maven (on Debian: apt-get install maven), or unpack a ZooKeeper release and set ZOOKEEPER_HOME."
        )
    on_progress(f"Downloading ZooKeeper {ZOOKEEPER_VERSION} with Maven (first start only) into {cache}")
    cache.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=f".{cache.name}-", dir=cache.parent) as temp_dir:
        work_dir = Path(temp_dir)
        (work_dir / "pom.xml").write_text(render_pom())
        (work_dir / "home").mkdir()
        lib_dir = work_dir / "home" / "lib"
        _run_maven([maven, "-B", "-f", str(work_dir / "pom.xml"), COPY_GOAL], lib_dir, environ)
        if not any(lib_dir.glob(f"zookeeper-{ZOOKEEPER_VERSION}.jar")):
            raise MissingSoftwareError(
                "Maven succeeded but did not copy ZooKeeper. Check `mvn -version` and its settings."
            )
        try:
            (work_dir / "home").rename(cache)
        except OSError:
            # Another zktui process finished first, so the rename failed on a non-empty directory. Use its copy.
            if not (cache / "lib").is_dir():
                raise


def _run_maven(command: list[str], lib: Path, environ: Mapping[str, str]) -> None:
    command = [*command, "-DincludeScope=runtime", f"-DoutputDirectory={lib}"]
    result = subprocess.run(  # noqa: S603 - the user's own mvn
        command,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        env=dict(environ),
        check=False,
    )
    if result.returncode != 0:
        output = result.stdout.splitlines()
        failures = [line for line in output if "ERROR" in line][:5] or output[-5:]
        raise MissingSoftwareError(
            "Maven could not download ZooKeeper. Check the network connection.\n" + "\n".join(failures)
        )


def render_pom() -> str:
    """Render a POM that only declares the server's dependencies."""
    entries: list[str] = []
    for coordinates in DEPENDENCIES:
        group, artifact, version = coordinates.split(":")
        entries.append(
            f"<dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId><version>{version}</version>"
            f"<exclusions>{''.join(_render_exclusion(name) for name in EXCLUDED_ARTIFACTS)}</exclusions></dependency>"
        )
    return (
        '<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>'
        "<groupId>zktui</groupId><artifactId>members</artifactId><version>1</version>"
        f"<dependencies>{''.join(entries)}</dependencies></project>\n"
    )


def _render_exclusion(artifact: str) -> str:
    return f"<exclusion><groupId>io.netty</groupId><artifactId>{artifact}</artifactId></exclusion>"
