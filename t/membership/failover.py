#!/usr/bin/python3
"""ringctl failover: other nodes own the keys of one that is dead, frozen or alive, and writes that waited for it go on; --back returns them.

    failover.py [--only NAME] [--seed N]

Clients know one node that lives. Times are measured with a generous bound: the machine may be busy.
"""

import os
import re
import signal
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
import timing
from forms import full_story, sized

try:
    from pymemcache.client.base import Client
except ImportError:
    Client = None

# Tests manual failover, which automatic failover would preempt.
OPTIONS = ["-m", "64", "-t", "2", "--failover=off"]
PATIENT = ["--failover-wait=60000"]
KEYS = [b"key:%d" % n for n in range(300)]
SAMPLE = KEYS[:sized(24, 60)]  # finding the primary of a key takes a run of ringctl
AT_ONCE = 5.0  # seconds: 0.1 on a quiet machine


def run(cluster, *arguments):
    """Status and output of ringctl, which knows all nodes."""
    return testlib.run("-s", ",".join("127.0.0.1:%d" % node.port for node in reversed(cluster.nodes)), "-S", cluster.secret.name, *arguments,
                       program=testlib.ringctl_path())


def done(cluster, *arguments):
    status, output = run(cluster, *arguments)
    assert status == 0, "%s: %d: %s" % (arguments, status, output)
    return output


def refused(cluster, status, text, *arguments):
    """ringctl refuses ARGUMENTS, says TEXT (a regular expression), and nothing has changed."""
    before = cluster.ringctl("nodes")
    found, output = run(cluster, *arguments)
    assert found == status and re.search(text, output), "%s: %d: %s" % (arguments, found, output)
    assert cluster.ringctl("nodes") == before


def owned_by(cluster, name):
    """Those of SAMPLE that the node owns."""
    return [key for key in SAMPLE if cluster.holders(key)[0] == name]


def fill(c, value):
    for key in KEYS:
        answer = c.set(key, value)
        assert answer == b"STORED\r\n", "%r: %r" % (key, answer)


def copied(cluster):
    """Waits until each item is where the list has it."""
    def all_there():
        return sum(int(node.stats()["curr_items"]) for node in cluster.nodes) == 2 * len(KEYS)
    testlib.wait_for(all_there, "copies")


def check(cluster, value):
    for node in cluster.nodes:
        if node.alive():
            with node.connect() as c:
                for key in KEYS:
                    assert c.get(key) == value, "%r at port %d is %r, not %r" % (key, node.port, c.get(key), value)


def see_loss(cluster):
    """What is sent to n1 before may have been executed, and does not wait."""
    testlib.wait_for(lambda: cluster.nodes[0].stats("replication")["n1:links"] == "0", "loss that is seen")


def lose_and_fail_over(cluster, lose, get_back):
    """A write to the lost node waits, others do not; after failover it is done, and all items are there."""
    with cluster.nodes[0].connect() as c:
        fill(c, b"old")
        copied(cluster)
        lost = owned_by(cluster, "n1")
        assert len(lost) >= 5, lost
        others = [key for key in SAMPLE if key not in lost]
        lose(cluster.nodes[1])
        see_loss(cluster)
        ends = {}
        threads = [threading.Thread(target=write, args=(cluster.nodes[0].port, key, ends)) for key in lost[:5]]
        for thread in threads:
            thread.start()
        for key in others:
            assert c.set(key, b"old") == b"STORED\r\n"
        assert not ends, "nobody has failed over: %r" % ends
        output = done(cluster, "failover", "n1")
        failed_over = time.monotonic()
        assert "ringctl failover --back n1" in output, output
        for thread in threads:
            thread.join()
        for key in lost[:5]:
            assert ends[key][0] is True and ends[key][1] - failed_over < AT_ONCE, (key, ends[key], failed_over)
            assert c.set(key, b"old") == b"STORED\r\n"
        for key in KEYS:
            assert c.get(key) == b"old", key
        fill(c, b"new")
        status = run(cluster, "status")[1]
        assert re.search(r"n1 is down.*\n.*\n  It has failed over.*nodes remove n1", status), status
        get_back(cluster.nodes[1])
        come_with_an_old_list(cluster)
        done(cluster, "failover", "--back", "n1")
        check(cluster, b"new")
        assert owned_by(cluster, "n1") == lost
        fill(c, b"newer")
        check(cluster, b"newer")


def come_with_an_old_list(cluster):
    """n1 returns and has not heard of the failover. As soon as it has, its clients write and read what those of the others do."""
    def has_heard():
        epochs = [node.stats("replication")["epoch"] for node in cluster.nodes]
        return epochs[0] == epochs[1]
    testlib.wait_for(has_heard, "n1 that hears of the failover")
    with cluster.nodes[0].connect() as here, cluster.nodes[1].connect() as there:
        for key in KEYS[:60]:
            assert there.get(key) == b"new", key
            assert there.set(key, b"newer") == b"STORED\r\n"
            assert here.get(key) == b"newer", key
            assert here.set(key, b"new") == b"STORED\r\n"


def write(port, key, ends):
    """Writes KEY, with a real client where there is one; notes what came of it, and when."""
    if Client is None:
        with testlib.Connection(port) as c:
            ends[key] = (c.set(key, b"held") == b"STORED\r\n", time.monotonic())
        return
    client = Client(("127.0.0.1", port), timeout=testlib.PATIENCE, connect_timeout=testlib.PATIENCE, default_noreply=False,
                    tls_context=testlib.tls_context(port))
    try:
        result = client.set(key.decode(), b"held")
    except Exception as error:  # whatever the client makes of an error is the finding
        result = error
    ends[key] = (result, time.monotonic())
    client.close()


def killed(cluster, chance):
    lose_and_fail_over(cluster, lambda node: node.kill(), lambda node: node.start())


def frozen(cluster, chance):
    lose_and_fail_over(cluster, lambda node: node.process.send_signal(signal.SIGSTOP),
                       lambda node: node.process.send_signal(signal.SIGCONT))


@full_story
def restarted_while_marked(cluster, chance):
    """It owns nothing and forwards, whatever its command line says."""
    with cluster.nodes[0].connect() as c:
        fill(c, b"old")
        copied(cluster)
        cluster.nodes[1].kill()
        done(cluster, "failover", "n1")
        fill(c, b"new")
        assert "n1 stays drained" in run(cluster, "-t", "500", "nodes", "set", ",".join(cluster.list))[1]
        assert not owned_by(cluster, "n1")
        cluster.nodes[1].start()
        # One that reaches no other node within a second goes by its command line until it does.
        testlib.wait_for(lambda: len({node.stats("cluster")["epoch"] for node in cluster.nodes}) == 1, "the list of the others")
        with cluster.nodes[1].connect() as there:
            for key in KEYS:
                value = there.get(key)
                assert value == b"new", (key, value)
                assert there.ask(b"add %s 0 0 1\r\nx\r\n" % key) == b"NOT_STORED\r\n", key
        done(cluster, "wait")
        assert "n1 has caught up but is still drained. To fail back, run: ringctl failover --back n1" in done(cluster, "status")
        assert not owned_by(cluster, "n1")
        done(cluster, "failover", "--back", "n1")
        assert owned_by(cluster, "n1")


def alive(cluster, chance):
    """The keys of a node that serves go to others and back under writes: each that is acknowledged counts."""
    with cluster.nodes[0].connect() as c:
        counters = owned_by(cluster, "n1")[:8]
        for key in counters:
            assert c.set(key, b"0") == b"STORED\r\n"
        over, sums = threading.Event(), {}

        def count(node):
            with testlib.Connection(node.port) as mine:
                while not over.is_set():
                    for key in counters:
                        answer = mine.ask(b"incr %s 1\r\n" % key)
                        assert answer[:-2].isdigit(), answer
                        sums[node.port, key] = sums.get((node.port, key), 0) + 1
        threads = [threading.Thread(target=count, args=(node,)) for node in cluster.nodes]
        for thread in threads:
            thread.start()
        for _ in range(3):
            done(cluster, "failover", "n1")
            done(cluster, "failover", "--back", "n1")
        over.set()
        for thread in threads:
            thread.join()
        for key in counters:
            wanted = sum(sums[node.port, key] for node in cluster.nodes)
            assert int(c.get(key)) == wanted, "%r is %s after %d increments" % (key, c.get(key), wanted)


def add_many(cluster, first, last):
    with cluster.nodes[0].connect() as c:
        for at in range(first, last, 1000):
            c.send(b"".join(b"set many:%d 0 0 1 noreply\r\nx\r\n" % n for n in range(at, at + 1000)))
        assert c.ask(b"wait 1 60000\r\n") == b"WAIT 1\r\n"


def catch_self_marked(cluster):
    """n1 dies and comes back empty; it marks itself, and cannot take that back: n2, with which it has to compare, is frozen. Where it gets its
    items before it would mark itself, there are not enough of them for this machine."""
    def is_marked():
        return re.search(r"n1=[^,]*~", cluster.nodes[0].stats("cluster")["topology"])
    for _ in range(20):
        cluster.nodes[1].restart()
        cluster.nodes[2].process.send_signal(signal.SIGSTOP)
        if is_marked():
            return
        cluster.nodes[2].process.send_signal(signal.SIGCONT)
        items = int(cluster.nodes[0].stats()["curr_items"])
        if items < 600000:
            add_many(cluster, items, items + 60000)
    raise AssertionError("n1 had all items before it marked itself, 20 times")


@full_story
def marked_by_itself(cluster, chance):
    """An operator decides about the mark that a node has given itself: it stays, or goes at once. Otherwise it goes, also after a restart."""
    def goes_on():
        cluster.nodes[2].process.send_signal(signal.SIGCONT)
        testlib.wait_for(has_compared, "n1 that has compared with the others")
        return cluster.ringctl("nodes")

    def has_compared():
        figures = cluster.nodes[1].stats("replication")
        return all(figures[name + ":compared"] == figures["epoch"] for name in ("n0", "n2"))
    advice = r"n1 (has caught up but is still drained|has failed over).*ringctl failover --back n1"
    add_many(cluster, 0, 60000)
    cluster.nodes[1].options.append("--peer-timeout=60000")
    catch_self_marked(cluster)
    done(cluster, "failover", "n1")
    assert not goes_on()["nodes"][1]["eligible"], "n1 has taken the keys that an operator has taken from it"
    assert re.search(advice, done(cluster, "status"))
    done(cluster, "failover", "--back", "n1")
    catch_self_marked(cluster)
    epoch = int(re.search(r"is the primary for its keys \(epoch (\d+)\)", done(cluster, "failover", "--back", "--force", "n1")).group(1))
    after = goes_on()
    assert after["nodes"][1]["eligible"] and after["epoch"] == epoch, "%s, not epoch %d" % (after, epoch)
    catch_self_marked(cluster)
    cluster.nodes[1].kill()
    cluster.nodes[1].start()
    testlib.wait_for(lambda: goes_on()["nodes"][1]["eligible"], "n1 to fail back")


@full_story
def wrong_input(cluster, chance):
    with cluster.nodes[0].connect() as c:
        fill(c, b"value")
    copied(cluster)
    refused(cluster, 2, "unknown node n7; run ringctl nodes", "failover", "n7")
    refused(cluster, 2, "--back applies only to ringctl failover", "status", "--back")
    refused(cluster, 1, "n1 is already the primary", "failover", "--back", "n1")
    wrong = testlib.Secret()
    refused(cluster, 1, "nothing was changed: n[02] has a different secret", "-S", wrong.name, "failover", "n1")
    assert "nothing was changed" in done(cluster, "failover", "--dry-run", "n1")
    done(cluster, "failover", "n1")
    assert [node["share"] > 0 for node in cluster.ringctl("ring")["nodes"]] == [True, False, True]
    assert "n1 is drained" in done(cluster, "failover", "n1"), "the same once more"
    output = run(cluster, "failover", "n2")[1]
    items = re.search(r"nothing was changed.*about (\d+) items\) have no reachable replica, so only n2.*nodes remove n2.*--force", output, re.DOTALL)
    assert items and 20 < int(items.group(1)) < 250, output
    cluster.nodes[1].kill()
    refused(cluster, 1, r"timed out after 1 s waiting for n1 to respond", "failover", "--back", "n1", "--wait=1")
    done(cluster, "failover", "--force", "n2")
    done(cluster, "failover", "--back", "n2")
    cluster.nodes[1].start()


@full_story
def two_operators(cluster, chance):
    """Who is told that it is done finds the own mark; who is not is told why."""
    program = [testlib.ringctl_path(), "-S", cluster.secret.name, "-s"]
    for _ in range(5):
        both = [subprocess.Popen([*program, "127.0.0.1:%d" % cluster.nodes[i].port, "failover", "--force", "n%d" % i], stdout=subprocess.PIPE,
                                 stderr=subprocess.STDOUT) for i in (1, 2)]
        outputs = [one.communicate()[0].decode() for one in both]
        marked = {node["name"] for node in cluster.ringctl("nodes")["nodes"] if not node["eligible"]}
        assert marked, outputs
        for i, one, output in zip((1, 2), both, outputs):
            assert one.returncode == 0 or "a concurrent change" in output, output
        assert any(one.returncode == 0 for one in both), outputs
        for name in marked:
            done(cluster, "failover", "--back", name)


def memory_is_full(cluster, chance):
    """The nodes that take over have no room for more: they evict, as ever, and refuse nothing."""
    def value(word):
        return word * (100000 // len(word))
    with cluster.nodes[0].connect() as c:
        fill(c, value(b"old"))
        testlib.wait_for(lambda: all(int(node.stats()["evictions"]) > 0 for node in cluster.nodes), "memory that is full")
        cluster.nodes[1].kill()
        see_loss(cluster)
        done(cluster, "failover", "n1")
        fill(c, value(b"new"))
        found = [c.get(key) for key in KEYS]
        assert set(found) <= {None, value(b"new")}, "an old value is left"
        assert len(found) - found.count(None) > 20, "%d of %d are there" % (len(found) - found.count(None), len(found))
    cluster.nodes[1].start()


@full_story
def errors_in_time(cluster, chance):
    """Without a new owner a write has its error --failover-wait after the loss, and those that follow at once."""
    victims = owned_by(cluster, "n1")
    cluster.nodes[1].kill()
    lost = time.monotonic()
    see_loss(cluster)
    with cluster.nodes[0].connect() as c:
        for key in victims:
            answer = c.set(key, b"value")
            after = time.monotonic() - lost
            assert answer == b"SERVER_ERROR peer n1 cannot be reached\r\n", answer
            assert after > 1.8, after
            timing.check(after < 2 + AT_ONCE, "the error came after %.1f s" % after)
        begun = time.monotonic()
        assert c.ask(b"flush_all\r\n") == b"OK\r\n"
        timing.check(time.monotonic() - begun < AT_ONCE, "flush_all waited for the dead node")
    cluster.nodes[1].start()


def the_living_are_named(cluster, chance):
    """`config get cluster` leaves out who is down or marked, and its version grows each time."""
    def named(version):
        """The ports that all living nodes name, with one version above VERSION; None while that is not so."""
        found = []
        for node in cluster.nodes:
            if node.alive():
                with node.connect() as c:
                    lines = c.ask(b"config get cluster\r\n", b"END\r\n").split(b"\r\n")[1].split(b"\n")
                found.append((int(lines[0]), [int(one.split(b"|")[2]) for one in lines[1].split()]))
        return found if min(found)[0] > version and all(one[1] == found[0][1] for one in found) else None

    def expect(version, count):
        found = testlib.wait_for(lambda: [one for one in [named(version)] if one and len(one[0][1]) == count], "list of %d" % count)[0]
        return max(found)[0]
    version = expect(0, 3)
    cluster.nodes[1].kill()
    version = expect(version, 2)
    cluster.nodes[1].start()
    version = expect(version, 3)
    done(cluster, "wait")
    done(cluster, "failover", "n2")
    version = expect(version, 2)
    done(cluster, "failover", "--back", "n2")
    expect(version, 3)


STORIES = [killed, frozen, restarted_while_marked, marked_by_itself, alive, wrong_input, two_operators, memory_is_full,
           errors_in_time, the_living_are_named]
MORE_OPTIONS = {errors_in_time: [], marked_by_itself: [*PATIENT, "--refill-rate=1"], memory_is_full: [*PATIENT, "-m", "8"]}


def started(options, seed):
    """A cluster whose nodes have compared what they hold: ringctl relies on no other, and that takes a while on a busy machine."""
    cluster = testlib.Cluster(3, options, seed)
    testlib.wait_for(lambda: not any(int(value) for node in cluster.nodes for name, value in node.stats("replication").items()
                                     if name.endswith(":due_us")), "nodes that have compared their items")
    return cluster


def main():
    arguments = testlib.arguments_of(__doc__)
    testlib.tell(STORIES, arguments, lambda story: started(OPTIONS + MORE_OPTIONS.get(story, PATIENT), arguments.seed))


if __name__ == "__main__":
    timing.run(main)
