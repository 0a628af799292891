"""Tests of locating Java and ZooKeeper, with fake programs and jars."""

import zipfile
from pathlib import Path

import pytest

from zktui.demo.kubelet import zk_distribution
from zktui.demo.kubelet.zk_distribution import (
    ZOOKEEPER_VERSION,
    MissingSoftwareError,
    fill_cache,
    find_distribution,
    find_java,
    get_cache_dir,
    read_jar_version,
    render_pom,
)

SERVER_CLASS_FILE = "org/apache/zookeeper/server/quorum/QuorumPeerMain.class"


def write_program(directory: Path, name: str, script: str) -> Path:
    directory.mkdir(parents=True, exist_ok=True)
    path = directory / name
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)
    return path


def write_java(directory: Path, version: str = "17.0.15") -> Path:
    return write_program(directory, "java", f"echo 'openjdk version \"{version}\"' >&2")


def write_jar(path: Path, version: str, *, server: bool = True) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("META-INF/MANIFEST.MF", f"Manifest-Version: 1.0\r\nImplementation-Version: {version}-abc\r\n")
        if server:
            archive.writestr(SERVER_CLASS_FILE, b"")


def ignore_progress(_line: str) -> None:
    pass


@pytest.fixture
def environ(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """Provide the environment of a machine that has only Java. The system's ZooKeeper packages are hidden."""
    monkeypatch.setattr(zk_distribution, "SYSTEM_INSTALL_DIRS", (tmp_path / "share",))
    write_java(tmp_path / "bin")
    return {
        "PATH": f"{tmp_path / 'bin'}:/usr/bin:/bin",
        "HOME": str(tmp_path),
        "XDG_CACHE_HOME": str(tmp_path / "cache"),
    }


def test_java_home_takes_precedence_over_path(environ: dict[str, str], tmp_path: Path):
    assert find_java(environ) == tmp_path / "bin/java"
    write_java(tmp_path / "jdk/bin")
    assert find_java({**environ, "JAVA_HOME": str(tmp_path / "jdk")}) == tmp_path / "jdk/bin/java"


@pytest.mark.parametrize("version", ["1.8.0_392", "9.0.1"])
def test_old_java_is_rejected_with_install_hint(environ: dict[str, str], tmp_path: Path, version: str):
    write_java(tmp_path / "bin", version)
    with pytest.raises(MissingSoftwareError, match=r"too old\. Install Java 11 or later"):
        find_java(environ)


def test_missing_java_is_reported_with_install_hint(tmp_path: Path):
    with pytest.raises(MissingSoftwareError, match=r"no java on PATH\. Install Java"):
        find_java({"PATH": str(tmp_path)})
    with pytest.raises(MissingSoftwareError, match=r"JAVA_HOME=.*bin/java"):
        find_java({"PATH": str(tmp_path), "JAVA_HOME": str(tmp_path)})


def test_zookeeper_home_is_used(environ: dict[str, str], tmp_path: Path):
    write_jar(tmp_path / "home/lib/zookeeper-3.9.3.jar", "3.9.3")
    write_jar(tmp_path / "home/lib/zookeeper-jute-3.9.3.jar", "3.9.3", server=False)
    distribution = find_distribution(ignore_progress, {**environ, "ZOOKEEPER_HOME": str(tmp_path / "home")})
    assert (distribution.version, distribution.classpath) == ("3.9.3", str(tmp_path / "home/lib/*"))


def test_old_or_empty_zookeeper_home_is_an_error(environ: dict[str, str], tmp_path: Path):
    environ["ZOOKEEPER_HOME"] = str(tmp_path / "home")
    with pytest.raises(MissingSoftwareError, match=r"ZOOKEEPER_HOME=.*3\.9"):
        find_distribution(ignore_progress, environ)
    write_jar(tmp_path / "home/lib/zookeeper-3.8.4.jar", "3.8.4")
    with pytest.raises(MissingSoftwareError, match=r"ZOOKEEPER_HOME=.*3\.9"):
        find_distribution(ignore_progress, environ)


def test_system_package_is_used_if_new_enough(environ: dict[str, str], tmp_path: Path):
    (tmp_path / "cache/zktui" / f"zookeeper-{ZOOKEEPER_VERSION}" / "lib").mkdir(parents=True)
    write_jar(tmp_path / "share/zookeeper.jar", "3.8.0")
    assert find_distribution(ignore_progress, environ).version == ZOOKEEPER_VERSION
    write_jar(tmp_path / "share/zookeeper.jar", "3.10.1")
    assert find_distribution(ignore_progress, environ).version == "3.10.1"


def test_cache_is_filled_through_maven_once(environ: dict[str, str], tmp_path: Path):
    calls = tmp_path / "calls"
    script = (
        f'echo "$@" >> {calls}; for word; do case $word in -DoutputDirectory=*) out=${{word#*=}} ;; esac; done; '
        f"mkdir -p $out; touch $out/zookeeper-{ZOOKEEPER_VERSION}.jar; "
        "echo '[INFO] Downloaded from central: somewhere/zookeeper.jar (1 kB)'"
    )
    write_program(tmp_path / "bin", "mvn", script)
    messages: list[str] = []
    distribution = find_distribution(messages.append, environ)
    assert distribution.classpath == str(get_cache_dir(environ) / "lib" / "*")
    assert (get_cache_dir(environ) / "lib" / f"zookeeper-{ZOOKEEPER_VERSION}.jar").exists()
    assert messages[0].endswith(str(get_cache_dir(environ)))
    assert messages[1:] == [], "the jars are not listed"
    find_distribution(messages.append, environ)
    assert len(calls.read_text().splitlines()) == 1
    # The fake java writes no class archive, and an empty archive file records that.
    archive, cache = sorted((tmp_path / "cache/zktui").iterdir())
    assert cache == get_cache_dir(environ)
    assert (archive.suffix, archive.stat().st_size, distribution.cds_flags) == (".jsa", 0, ())


def test_maven_failure_is_reported_and_leaves_no_partial_cache(environ: dict[str, str], tmp_path: Path):
    write_program(tmp_path / "bin", "mvn", "echo '[ERROR] Unknown host'; exit 1")
    with pytest.raises(MissingSoftwareError, match="Unknown host"):
        find_distribution(ignore_progress, environ)
    assert list((tmp_path / "cache/zktui").iterdir()) == []


def test_missing_zookeeper_and_maven_error_names_both_remedies(environ: dict[str, str], tmp_path: Path):
    environ["PATH"] = str(tmp_path / "bin")
    with pytest.raises(MissingSoftwareError, match=r"Install\s+Maven .*ZOOKEEPER_HOME"):
        fill_cache(tmp_path / "cache", ignore_progress, environ)


def test_read_jar_version(tmp_path: Path):
    write_jar(tmp_path / "a.jar", "3.9.4")
    write_jar(tmp_path / "b.jar", "3.9.4", server=False)
    (tmp_path / "c.jar").write_text("no zip")
    versions = [read_jar_version(tmp_path / name) for name in ("a.jar", "b.jar", "c.jar", "d.jar")]
    assert versions == ["3.9.4", None, None, None]


def test_pom_lists_zookeeper_and_its_dependencies():
    text = render_pom()
    for name in ("zookeeper", "snappy-java", "metrics-core", "jetty-server", "jetty-servlet", "commons-cli"):
        assert f"<artifactId>{name}</artifactId>" in text
    assert f"<version>{ZOOKEEPER_VERSION}</version>" in text
