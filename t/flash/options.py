#!/usr/bin/python3
"""--flash and -o ext_path: what is accepted, what is refused, and what happens to the file.

    options.py [--only NAME]
"""

import contextlib
import fcntl
import os
import pathlib
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import testlib
from flash_checks import Model, directory, evictions, figures, keys, serve

FOREIGN = b"somebody's data\n" * 1000
MIB = 1 << 20


def refused(reason, *options):
    status, output = testlib.run("-u", "root", "-l", "127.0.0.1", "-p", "-1", "-U", "0", *options)
    assert status > 0 and reason in output, (options, status, output)


def ignored(path, reason, *options):
    """The server works without flash, and logs why."""
    with serve(path, *options, size=None) as server:
        server.wait_output("ext_path is ignored")
        assert reason in server.output(), (options, server.output())
        assert server.connect().set(b"key", b"value") == b"STORED\r\n" and not figures(server)


def foreign_file(path):
    (path / "flash").write_bytes(FOREIGN)
    (path / "flash").chmod(0o644)
    return path / "flash"


def is_untouched(file):
    return file.read_bytes() == FOREIGN and file.stat().st_mode & 0o777 == 0o644


@contextlib.contextmanager
def locked(file):
    """As memcached locks it."""
    with open(file, "r+b") as f:
        fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield


def more_than_fits(path):
    return "%dg" % (2 * shutil.disk_usage(path).total // (1 << 30) + 1)


# ---------------------------------------------------------------- --flash

def conflicts_are_refused(path, _chance):
    flash, data, secret = "--flash=%s/flash:16m" % path, "--data-dir=%s/data" % path, testlib.Secret()
    refused("a sidecar stores no items", flash, "--sidecar", "--join=127.0.0.1:%d" % testlib.free_ports(1)[0], "--secret=" + secret.name)
    refused("cannot be used with --durable", flash, data, "--durable")
    refused("add --durable=no", flash, data, "--profile=redis", "--eviction=s3fifo")
    refused("cannot be used with --sync=always", flash, data, "--sync=always")
    for option in ("--profile=redis", "-M", "--eviction=noeviction", "--eviction=volatile-lru"):
        refused("--eviction=s3fifo", flash, option)
    refused("--flash-min requires --flash", "--flash-min=2000")
    refused("--flash-write-rate requires --flash", "--flash-write-rate=50m")
    assert not list(path.iterdir())


def the_advice_works(path, _chance):
    for options in (["--profile=redis", "--eviction=s3fifo"],
                    ["--profile=redis", "--eviction=s3fifo", "--data-dir=%s/data" % path, "--durable=no"],
                    ["--eviction=noeviction", "--pool=pages,prefix=page:,eviction=s3fifo"]):
        with serve(path, *options, size="16m") as server:
            assert figures(server)["state"] == "ok"


def bad_sizes_are_refused(path, _chance):
    for size in ("", ":", ":64", ":67108864", ":m", ":64x", ":-64m", ":64m:", ":99999999999999999999g"):
        refused("a size with a unit", "--flash=%s/flash%s" % (path, size))
    refused("a size with a unit", "--flash=:64m")
    for size in ("0m", "15m", "16383k", "1025t"):
        refused("between 16m and 1024t", "--flash=%s/flash:%s" % (path, size))
    assert not list(path.iterdir())


def sizes_as_people_write_them(path, _chance):
    for size, expected in {"16m": 16, "17M": 17, "18MB": 18, "19MiB": 19, "20 mb": 20, "21504k": 21, "0.03125g": 32}.items():
        with serve(path, size=size) as server:
            assert figures(server)["size_bytes"] == (path / "flash").stat().st_size == expected * MIB, size
    with serve(path, "--flash=%s/a:b:16m" % path, size=None):
        assert (path / "a:b").stat().st_size == 16 * MIB


def the_file_is_private_and_allocated(path, _chance):
    with serve(path, size="16m", umask=0):
        info = (path / "flash").stat()
        assert info.st_mode & 0o777 == 0o600 and info.st_blocks * 512 >= 16 * MIB, info


def the_file_is_opened_without_root(path, _chance):
    if not testlib.IS_ROOT:
        return testlib.skip_part("dropping root needs root")
    refused("Permission denied", "-u", "nobody", "--flash=%s/flash:16m" % path)
    shutil.chown(path, "nobody")
    with serve(path, size="16m", user="nobody"):
        assert (path / "flash").owner() == "nobody"


def unusable_files_are_refused(path, _chance):
    refused("does not exist", "--flash=%s/missing/flash:16m" % path)
    refused("but its file system has room for", "--flash=%s/flash:%s" % (path, more_than_fits(path)))
    assert not list(path.iterdir())
    refused("Is a directory", "--flash=%s:16m" % path)
    os.mkfifo(path / "fifo")
    refused("is not a regular file", "--flash=%s/fifo:16m" % path)
    file = foreign_file(path)
    refused("is not a flash file", "--flash=%s:16m" % file)
    assert is_untouched(file)


def a_second_server_is_refused(path, chance):
    with serve(path, size="32m") as server:
        model = Model(chance)
        model.write(server, keys(1000))
        refused("is in use by another process", "--flash=%s/flash:16m" % path)
        ignored(path, "is in use by another process", "-o", "ext_path=%s/flash:16m" % path)
        assert (path / "flash").stat().st_size == 32 * MIB
        model.expect(server)


def a_check_leaves_the_file_alone(path, _chance):
    status, output = testlib.run("--check-config", "-u", "root", "--flash=%s/flash:16m" % path)
    assert status == 0 and not list(path.iterdir()), output
    refused("does not exist", "--check-config", "--flash=%s/missing/flash:16m" % path)


def small_values_stay_in_memory(path, chance):
    for option in (["--flash=%s/flash:32m" % path], ["-o", "ext_path=%s/flash:32m,ext_item_size=100" % path]):
        with serve(path, *option, "--flash-min=8000", size=None) as server:
            model = Model(chance)
            model.write(server, keys(1300), size=7999)
            assert figures(server)["moved_items"] == 0 and evictions(server)
            model.write(server, keys(1300), size=8000)
            assert figures(server)["moved_items"] > 0


# ---------------------------------------------------------------- ext_path

def ext_path_overwrites_a_file(path, chance):
    file = foreign_file(path)
    with serve(path, "-o", "ext_path=%s:32m:default,ext_threads=2" % file, size=None) as server:
        model = Model(chance)
        model.write(server, keys(1000))
        model.expect(server)
        assert figures(server)["hits"] > 0 and "ext_path is ignored" not in server.output()
    assert list(path.iterdir()) == [file] and file.stat().st_size == 32 * MIB and file.stat().st_mode & 0o777 == 0o600


def ext_path_never_prevents_a_start(path, _chance):
    file = foreign_file(path)
    good = ["-o", "ext_path=%s:16m" % file]
    for size, reason in {"": "a size with a unit", ":64": "a size with a unit", ":1m": "between 16m", ":" + more_than_fits(path): "has room for"}.items():
        ignored(path, reason, "-o", "ext_path=%s%s" % (file, size))
    ignored(path, "does not exist", "-o", "ext_path=%s/missing/flash:16m" % path)
    ignored(path, "--eviction=s3fifo", *good, "-M")
    with locked(file):
        ignored(path, "is in use by another process", *good)
    ignored(path, "--durable", *good, "--data-dir=%s/durable" % path, "--durable")
    assert is_untouched(file)


def ext_path_spares_the_journals_disk(path, _chance):
    """The first start creates the data directory, and the second finds it."""
    file = foreign_file(path)
    for _ in range(2):
        ignored(path, "could fill the file system of --data-dir", "-o", "ext_path=%s:16m" % file, "--data-dir=%s/data" % path)
        assert is_untouched(file)


def flash_overrides_ext_path(path, _chance):
    file = foreign_file(path)
    ext_path = ["-o", "ext_path=%s:16m" % file]
    for options in (["--flash=off", *ext_path], [*ext_path, "--flash=off"]):
        with serve(path, *options, size=None) as server:
            assert not figures(server)
    with serve(path, "--flash=%s/other:20m" % path, *ext_path, size=None) as server:
        assert figures(server)["size_bytes"] == 20 * MIB
    assert is_untouched(file)


STORIES = [conflicts_are_refused, the_advice_works, bad_sizes_are_refused, sizes_as_people_write_them, the_file_is_private_and_allocated,
           the_file_is_opened_without_root, unusable_files_are_refused, a_second_server_is_refused, a_check_leaves_the_file_alone,
           small_values_stay_in_memory, ext_path_overwrites_a_file, ext_path_never_prevents_a_start, ext_path_spares_the_journals_disk,
           flash_overrides_ext_path]

if __name__ == "__main__":
    testlib.tell(STORIES, testlib.arguments_of(__doc__), directory)
