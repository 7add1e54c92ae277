#!/usr/bin/python3
"""A journal and a backup of the samples of t/items, which earlier releases wrote, load whole. This needs no git history.

    stored_samples.py [--only NAME]
    stored_samples.py --make VERSION    writes samples-VERSION.tar.xz with that release; run it in the source root

The journal has a snapshot, then the samples' edits, and ends with kill -9. tokens.json has the samples of that
time with their CAS tokens, so samples that are added later do not require a new archive.
"""

import contextlib
import json
import os
import sys
import tarfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent / "items")]

import release
import paths
import table
import testlib
from forms import FULL

VERSIONS = ["0.3.0", "0.4.0", "0.5.0"]


def archive_of(kind, version):
    return HERE / ("%s-%s.tar.xz" % (kind, version))


def without_owner(member):
    member.uid = member.gid = member.mtime = 0
    member.uname = member.gname = ""
    return member


def pack(path, kind, version):
    with tarfile.open(archive_of(kind, version), "w:xz", preset=9) as archive:
        for name in sorted(os.listdir(path)):
            archive.add(Path(path, name), name, filter=without_owner)


@contextlib.contextmanager
def unpack(kind, version):
    with paths.directory() as path, tarfile.open(archive_of(kind, version)) as archive:
        for member in filter(tarfile.TarInfo.isfile, archive):
            file = Path(path, member.name)
            file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            file.write_bytes(archive.extractfile(member).read())
        yield path


def make(version):
    programs = release.programs(version)
    build = paths.Build(programs + "/ringcached", programs + "/ringctl/ringctl", is_0_3_0=version == "0.3.0")
    if build.is_0_3_0:
        table.keep_samples_of_0_3_0()
    with paths.directory() as path:
        Path(path, "tokens.json").write_text(json.dumps(paths.write_journal(build, path + "/journal", "before edits")))
        paths.write_backup(build, path + "/cache.rcb")
        pack(path, "samples", version)


@contextlib.contextmanager
def unpacked(version):
    """Yields the directory, the CAS tokens and the samples."""
    with unpack("samples", version) as path:
        tokens = json.loads(Path(path, "tokens.json").read_text())
        by_name = {sample.name: sample for sample in table.SAMPLES}
        yield path, tokens, [by_name[name] for name in tokens]


def journal(stored, _):
    path, tokens, samples = stored
    paths.check_journal(paths.this_build(), path + "/journal", tokens, samples)


def restored_journal(stored, _):
    path, _, samples = stored
    paths.check_restore(paths.this_build(), path + "/journal", samples)


def backup(stored, _):
    path, _, samples = stored
    paths.check_restore(paths.this_build(), path + "/cache.rcb", samples)


def main():
    if len(sys.argv) == 3 and sys.argv[1] == "--make":
        make(sys.argv[2])
        return
    arguments = testlib.arguments_of(__doc__)
    for version in VERSIONS:
        stories = [journal, restored_journal, backup] if FULL or version == VERSIONS[-1] else [journal]
        testlib.tell(stories, arguments, lambda _: unpacked(version))


if __name__ == "__main__":
    main()
