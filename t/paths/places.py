"""t/paths/places.py: the servers, and the places at which a client can connect."""

import collections
import contextlib
import string
import tempfile

import modes
import passwords
import restartable
import samples
import testlib
from senders import PASSWORD, Redis

# The client connects to PORT of SERVER, and its keys have TAGS. PRIMARY has the first tag, and is one of NODES.
# OTHER_TAG is a tag of another node, at the places where a pipeline can have lanes.
Place = collections.namedtuple("Place", "name server port tags primary nodes other_tag", defaults=[None])

USERS = {"admin": "all", "reader": "read,script", "writer": "write,script", "tenant": "read,write,flush,script in:"}

# The commands of each user with ACL rules. "strings" has just enough for the fast paths.
WRAPPERS = {"multi", "exec", "echo", "eval", "eval_ro"}
STRINGS = set("get mget pttl append decrby del expire incrby persist psetex set setex setnx".split())
PERMITTED = {
    "strings": WRAPPERS | STRINGS,
    "no_strings": set(samples.ROWS) - STRINGS,
    "composite": WRAPPERS | {name for name, row in samples.ROWS.items() if row.first != row.last or name == "move"},
}


def users_file():
    return "".join("%s %s %s\n" % (name, passwords.hashed(PASSWORD), rights) for name, rights in USERS.items())


def redis_conf():
    rules = {"admin": "~* &* +@all", "tenant": "~in:* &in:* +@all", "no_strings": "~* &* +@all -" + " -".join(sorted(STRINGS))}
    rules["selectors"] = "%R~out:* ~i[n]:* &in:* +@all -@hash (~in:{?}:* +@hash) (%W~out:* +@list) (~* +eval +eval_ro)"
    for name in ("strings", "composite"):
        rules[name] = "~* &* +" + " +".join(sorted(PERMITTED[name]))
    return 'save ""\nuser default on nopass ~* &* +@all\n' + "".join("user %s on >%s %s\n" % (name, PASSWORD, rules[name]) for name in rules)


def find_tags(cluster, ports):
    """Returns a node; a hash tag of that node, whose slot it has too; and a tag of another node if several nodes have keys."""
    names = [node.name for node in cluster.nodes]

    def primary_of(tag):
        return names.index(cluster.holders(b"{%s}" % tag.encode())[0])

    def is_served(tag):
        with Redis(ports[primary_of(tag)][0], "admin") as c:
            return c.call("GET", "{%s}" % tag) is None
    tag = next(filter(is_served, string.ascii_letters))
    primary = primary_of(tag)
    return cluster.nodes[primary], tag, next((other for other in string.digits if primary_of(other) != primary), "0")


def load_scripts(server):
    with Redis(server.port, "admin") as c:
        testlib.wait_for(lambda: c.call("HSET", "first", "f", 1) in (0, 1), "the first Redis data")
        c.must(["SCRIPT", "LOAD", samples.READER], ["SCRIPT", "LOAD", samples.WRITER], ["FUNCTION", "LOAD", "REPLACE", samples.LIBRARY])


@contextlib.contextmanager
def started(has_rules, options):
    """Yields the places. With one thread in each process, a later event of a node cannot overtake an earlier one."""
    with contextlib.ExitStack() as stack:
        file = stack.enter_context(tempfile.NamedTemporaryFile("w", prefix="ringcache-"))
        file.write(redis_conf() if has_rules else users_file() + "* read\n")
        file.flush()
        common = [("--redis-conf=" if has_rules else "--users=") + file.name, "--scripts", "-t", "1", "-m", "64", *options]
        ports = [testlib.free_ports(2) for _ in range(3)]
        own = {i: ["--redis-cluster-port=%d" % first, "--redis-replica-port=%d" % second] for i, (first, second) in enumerate(ports)}
        placement = ["--placement=sharded"] if has_rules and modes.MODE != "single" else []
        cluster = stack.enter_context(restartable.Nodes(3, [*common, "--hash-tags", *placement], own))
        nodes = cluster.nodes
        standalone = stack.enter_context(testlib.Server(*common, user="root"))
        sidecar = stack.enter_context(
            testlib.Server(*common, "--sidecar", "--join=" + cluster.addresses["n0"], "--secret=" + cluster.secret.name, user="root"))
        testlib.wait_for(lambda: sidecar.stats("sidecar")["reachable_nodes"] == "3", "the sidecar's links")
        for server in (standalone, *nodes, sidecar):
            load_scripts(server)
        primary, tag, other_tag = find_tags(cluster, ports)
        other = next(node for node in nodes if node is not primary)
        yield [
            Place("primary", primary, primary.port, [tag], primary, nodes, other_tag),
            Place("forwarded", other, other.port, [tag], primary, nodes, other_tag),
            Place("sidecar", sidecar, sidecar.port, [tag], primary, nodes),
            Place("two_primaries", primary, primary.port, [tag, other_tag], primary, nodes),
            Place("cluster_port", primary, ports[nodes.index(primary)][0], [tag], primary, nodes),
            Place("standalone", standalone, standalone.port, [tag], standalone, [standalone]),
        ]
        assert {node.stats("sidecar")["violations"] for node in nodes} == {"0"}
