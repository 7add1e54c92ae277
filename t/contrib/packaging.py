#!/usr/bin/python3
"""What an image build ignores, what configure says to musl, and the installed monitoring files and units."""

import filecmp
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

TOP = pathlib.Path(__file__).resolve().parents[2]


def is_ignored(path):
    """As a container engine matches: from the top, and a directory with all its contents."""
    patterns = [line for line in (TOP / ".containerignore").read_text().splitlines() if not line.startswith("#")]
    expressions = [re.escape(pattern).replace(r"\*\*/", "(.*/)?").replace(r"\*", "[^/]*") for pattern in patterns]
    return any(re.fullmatch(expression + "(/.*)?", path) for expression in expressions)


def with_fragments(makefile):
    text = (TOP / makefile).read_text()
    return text + "".join(map(with_fragments, re.findall(r"(?m)^include (\S+)", text)))


def image_gets_sources_only():
    assert filecmp.cmp(TOP / ".containerignore", TOP / ".dockerignore", shallow=False)
    for path in ("config.status", "config.h", "Makefile", "slab/store.o", "slab/.deps/store.Po", "slab/.dirstamp", "ringcached",
                 "ringctl/ringctl", "server/http/page.html", "build/release/Makefile"):
        assert is_ignored(path), path
    generated = {"server/http/page.html"}
    sources = set(re.findall(r"(?<![\w$)/])[\w/-]+\.(?:[ch]|json|html|yml|in|inc|md|1)\b", with_fragments("Makefile.am"))) - generated
    sources = {path for path in sources if (TOP / path).exists() and not path.startswith(("config.", "doc/installed/"))}
    assert len(sources) > 300
    assert not [path for path in (*sources, "configure.ac", "Makefile.am") if is_ignored(path)]


def image_has_no_default_options():
    """Options in CMD would override RINGCACHE_OPT_* variables and the file."""
    assert re.findall(r"(?m)^(?:ENTRYPOINT|CMD) .*", (TOP / "Containerfile").read_text()) == ['ENTRYPOINT ["docker-entrypoint.sh"]']


def image_has_a_trust_store():
    """It is the default for etcd, other regions and ringctl, and Debian's slim image has none."""
    assert "ca-certificates" in (TOP / "Containerfile").read_text().rpartition("\nFROM debian")[2].split()


def configure_explains_musl(directory):
    """The cached results are those of musl. --srcdir has links only, because configure refuses a configured tree."""
    source = pathlib.Path(directory, "source")
    source.mkdir()
    for name in ("slab", "build-aux", "configure"):
        (source / name).symlink_to(TOP / name)
    done = subprocess.run([TOP / "configure", "--srcdir=%s" % source, "ac_cv_header_sys_queue_h=no", "ac_cv_have_decl_close_range=no"],
                          cwd=directory, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and all(word in done.stderr for word in ("sys/queue.h", "close_range", "musl", "glibc")), done.stderr


def make(*arguments):
    environment = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MFLAGS")}
    subprocess.run(["make", "-s", "-C", os.environ["RC_BUILDDIR"], *arguments], env=environment, check=True)


def monitoring_files_are_installed(directory):
    make("install-dist_prometheusDATA", "install-dist_grafanaDATA", "datadir=" + directory)
    for path in ("prometheus/ringcache.rules.yml", "grafana/ringcache.json"):
        assert filecmp.cmp(TOP / "contrib" / path, pathlib.Path(directory, "ringcache", path), shallow=False)


def backup_units_are_valid(directory):
    """t/package/debian_package.py runs them."""
    make("contrib/ringcached-backup.service")
    build, service = pathlib.Path(os.environ["RC_BUILDDIR"]).resolve(), pathlib.Path(directory, "ringcached-backup.service")
    text, count = re.subn(r"(?m)^ExecStart=/\S*/ringctl ", "ExecStart=%s/ringctl/ringctl " % build, (build / "contrib" / service.name).read_text())
    assert count == 1, text
    service.write_text(text)
    timer = shutil.copy(TOP / "contrib" / "ringcached-backup.timer", directory)
    if shutil.which("systemd-analyze") is None:
        print("the units are not verified: there is no systemd-analyze")
        return
    done = subprocess.run(["systemd-analyze", "verify", "--man=no", service, timer], capture_output=True, text=True, check=False)
    assert done.returncode == 0 and "ringcached" not in done.stderr, done.stderr


def the_unit_allows_flash():
    """A filter of system calls would have to allow fallocate and the group @aio."""
    lines = (TOP / "contrib/ringcached.service.in").read_text().splitlines()
    assert "CacheDirectory=ringcached" in lines and not [line for line in lines if line.startswith("SystemCallFilter=")]


def main():
    the_unit_allows_flash()
    image_gets_sources_only()
    image_has_no_default_options()
    image_has_a_trust_store()
    for check in (configure_explains_musl, monitoring_files_are_installed, backup_units_are_valid):
        with tempfile.TemporaryDirectory(prefix="ringcache-packaging-") as directory:
            check(directory)


if __name__ == "__main__":
    main()
