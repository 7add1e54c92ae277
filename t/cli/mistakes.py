#!/usr/bin/python3
"""t/cli/mistakes.py: what newcomers write on the command line works, or gets a warning that says what to do."""

import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402


def said(*options):
    with testlib.Server(*options, verbose=0) as server:
        server.wait_output("started release")
        return server.output()


def ignored_options_are_named():
    assert "warning" not in said("--pool=s,prefix=a:,ttl=1,ttl=1", "--pool=s,prefix=b:").lower()
    assert "ringcached: warning: pool s: prefix=a: is ignored" in said("--pool=s prefix=a: prefix=b:")
    text = said("-o", "ext_path=/nowhere/cache:2G")
    assert "ext_path is ignored: the directory of /nowhere/cache does not exist. Only 64 MB of items fit" in text, text
    with tempfile.TemporaryDirectory(prefix="ringcache-", dir="/dev/shm") as directory:
        os.chmod(directory, 0o777)
        assert "is on a tmpfs" in said(f"--data-dir={directory}")
        for options, warns in (([], False), (["-p", "11311"], True), (["-p", "0"], False), (["-p", "11311", "--keep-tcp"], False)):
            status, text = testlib.run("--check-config", "-s", f"{directory}/socket", *options)
            assert status == 0 and ("Add --keep-tcp" in text) == warns, text


def words_of_redis_and_kubernetes_are_accepted():
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
        os.chmod(directory, 0o777)
        options = ["--eviction=AllKeys-LRU", "--sync=everysec", f"--data-dir={directory}", "-m", "1Gi", "-I", "2Mi", "--pool=p,prefix=p,max=512Mi"]
        with testlib.Server(*options) as server:
            config = server.stats("config")
            assert (config["eviction"], config["sync"], server.stats()["limit_maxbytes"]) == ("lru", "second", str(1 << 30)), config
    assert testlib.run("--check-config", "--eviction=allkeys-noeviction")[0] != 0


def a_sidecar_names_the_address_that_it_tries():
    secret, (port, peer_port) = testlib.Secret(), testlib.free_ports(2)
    with testlib.Server("--sidecar", f"--join=127.0.0.1:{port}/{peer_port}", f"--secret={secret.name}") as sidecar:
        sidecar.wait_output(f"It tries 127.0.0.1:{peer_port}, the peer port for client port {port}")


ignored_options_are_named()
words_of_redis_and_kubernetes_are_accepted()
a_sidecar_names_the_address_that_it_tries()
