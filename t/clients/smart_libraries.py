#!/usr/bin/python3
"""All libraries, as Cluster and as Sentinel clients, carry on through a crash, a failback and a join.

Installs ioredis, node-redis and valkey-glide from npm, and the current redis-py as client_caches.py does.

    smart_libraries.py [--only NAME]
"""

import contextlib
import os
import sys
import tempfile

import client  # noqa: F401
import passwords
import testlib
from redis_setup import REDIS_PY, install_redis_py, run
from smart_scenario import Library, Nodes, debian_redis_py, on_the_ring_of_slots, phpredis, survive, with_the_redis_profile

NPM_PACKAGES = ["ioredis@6.2.0", "redis@6.4.0", "@valkey/valkey-glide@2.6.2"]
DEBIAN_GOPATH = "/usr/share/gocode"
# go-redis 5 has no TLS in these modes, and valkey-glide refuses a server certificate that is its own CA.
WITHOUT_TLS = ("go-redis", "valkey-glide")


def install(directory):
    run("ruby-redis", "ruby", "-e", "begin; require 'redis'; rescue LoadError; exit 77; end")
    run("npm", "npm", "install", "--silent", "--ignore-scripts", "--prefix", directory, *NPM_PACKAGES)
    os.environ.update(GO111MODULE="off", GOPATH=DEBIAN_GOPATH, GOCACHE=directory + "/go", CGO_ENABLED="0")
    run("go", "go", "build", "-o", directory + "/go-redis", "smart_go_redis.go")
    redis_py = install_redis_py(directory + "/python", REDIS_PY)
    return [
        debian_redis_py(),
        phpredis(),
        Library("redis-py", ["env", "PYTHONPATH=" + redis_py, sys.executable, "-B", "smart_redis_py.py"]),
        Library("redis-rb", ["ruby", "smart_redis_rb.rb"]),
        Library("ioredis", ["node", "smart_node.js", directory, "ioredis"]),
        Library("node-redis", ["node", "smart_node.js", directory, "node-redis"], follows_master=True),
        Library("valkey-glide", ["node", "smart_node.js", directory, "valkey-glide"], modes=["cluster"]),
        # Without a slot map, it sends each command of a batch to a random node. See smart_go_redis.go.
        Library("go-redis", [directory + "/go-redis"], lacks=["pipeline", "multi", "receive"]),
    ]


def on_the_native_ring(libraries, _):
    with Nodes([]) as nodes:
        survive(nodes, libraries, direct=[])


def with_sync_replicas(libraries, _):
    with Nodes(["--ring=slots", "--sync-replicas=1"]) as nodes:
        survive(nodes, libraries, direct=["cluster"])


def with_users_and_tls(libraries, _):
    """The test itself logs in with its certificate, so no user needs to be anonymous."""
    if not testlib.SPEAKS_TLS:
        testlib.run_again([("clients/smart_libraries.py", "--only", "with_users_and_tls")], **testlib.WITH_TLS)
        return
    testlib.present_certificate()
    with tempfile.NamedTemporaryFile("w", prefix="ringcache-users-") as users:
        print("test %s all\napp %s read,write,dump,script" % (passwords.hashed("unused"), passwords.hashed("secret")), file=users, flush=True)
        with Nodes(["--ring=slots", "--users=" + users.name, "-o", "ssl_verify_mode=1"], password="secret") as nodes:
            survive(nodes, [library for library in libraries if library.name not in WITHOUT_TLS], direct=["cluster"])


if __name__ == "__main__":
    arguments = testlib.arguments_of(__doc__)
    with tempfile.TemporaryDirectory(prefix="ringcache-") as folder:
        installed = install(folder)
        testlib.tell([on_the_ring_of_slots, with_the_redis_profile, on_the_native_ring, with_sync_replicas, with_users_and_tls], arguments,
                     lambda _: contextlib.nullcontext(installed))
