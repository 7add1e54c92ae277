#!/usr/bin/python3
"""The REST API of a new node serves the keys of a node of release 0.2.0, which knows only the memcached protocols."""

import os
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "http"))

import api
import release
import testlib
import web


def main():
    old_program = os.path.join(release.programs("0.2.0"), "ringcached")
    # The two nodes swap releases, so the old one has each key once.
    for old in 0, 1:
        with testlib.Cluster(2, ["-m", "64", "-t", "1", "-v", "--replicas=0", "--http=127.0.0.1:0", "--peer-timeout=30000"]) as cluster:
            new = cluster.nodes[1 - old]
            assert cluster.nodes[old].stop() == 0
            cluster.nodes[old].program = old_program
            cluster.nodes[old].start()
            cluster.wait()
            port = web.http_port(new)
            api.check_values(new, port)
            api.check_versions(port)
            assert api.call(port, "PUT", "/v1/cache/v", b"1")[0] == 204
            with new.connect() as c:
                assert c.ask(b"md v I\r\n") == b"HD\r\n"
                assert api.call(port, "DELETE", "/v1/cache/v", If_None_Match="*")[0] == 412
                assert c.ask(b"mg v\r\n") == b"HD X W\r\n", "the right to refill the item was taken"
            assert api.call(port, "PUT", "/v1/cache/v", b"x" * (1 << 20))[0] == 413
            assert api.call(port, "GET", "/v1/cache/v")[0] == 404, "the refused value has not removed the old one"
            assert int(cluster.nodes[old].stats()["cmd_meta"]) > 0 and new.stats()["forward_errors"] == "0"


if __name__ == "__main__":
    main()
