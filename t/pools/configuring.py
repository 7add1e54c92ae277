"""What the tests of the cluster-wide settings share."""

import json

from pooling import ringctl, testlib
from resp import Resp


def config(server, *words, status=0):
    return ringctl(server, "config", *words, status=status)


def config_json(server, *words, status=0):
    return json.loads(config(server, "--json", *words, status=status))


def change(server, *words):
    """Repeats a change while a node that has just started or stopped keeps it from a majority."""
    def answered():
        status, text = testlib.run("-t", "60000", "-s", "127.0.0.1:%d" % server.port, "config", *words, program=testlib.ringctl_path())
        assert status == 0 or "majority" in text or "not a member" in text, text
        return status == 0 and text
    return testlib.wait_for(answered, "the change %s" % (words,))


def values(server, *names):
    settings = server.stats("config")
    return [settings[name] for name in names]


def converge(servers, **wanted):
    def found():
        return [[server.stats("config").get(name.replace("_", "-")) or values(server, name)[0] for name in wanted] for server in servers]
    testlib.wait_for(lambda: found() == [list(wanted.values())] * len(servers), lambda: "%s: %s" % (wanted, found()))


def redis_config_set(server, *words):
    with Resp(server.port) as client:
        assert client.call("CONFIG", "SET", *words) == "OK"
