#!/usr/bin/python3
"""`ringctl config` on a standalone server: spellings, refusals, precedence, restarts and permissions."""

import contextlib
import json
import subprocess
import tempfile
from pathlib import Path

from configuring import config, config_json, redis_config_set, values
from pooling import reload, ringctl, testlib


def start(*options):
    return testlib.Server("-t", "1", *options, user="root")


def source(server, name):
    return config_json(server, "get", name)["settings"][name]["nodes"][0]["source"]


def people_spell_it_their_way(_directory, _):
    with start() as server:
        for words, name, value in (
                (["memory-limit", "128"], "memory-limit", "128"), (["MEMORY_LIMIT=1G"], "memory-limit", "1024"),
                (["memory-limit", "=", "'256 MB'"], "memory-limit", "256"), (["\ufeffmemory-limit: 96m\r"], "memory-limit", "96"),
                (["maxmemory", "100mb"], "memory-limit", "100"), (["maxmemory", "134217728"], "memory-limit", "128"),
                (["maxmemory", "100m"], "memory-limit", "100000000b"), (["timeout", "5min"], "idle_timeout", "300"),
                (["idle-timeout=0"], "idle_timeout", "0"), (["maxmemory-policy", "NoEviction"], "eviction", "noeviction"),
                (["maxmemory-policy", "allkeys-lru"], "eviction", "lru"), (["memory-limit", "1Gi"], "memory-limit", "1024"),
                (["slowlog-log-slower-than", "-1"], "slow-threshold", "0"), (["slowlog-max-len", "7"], "slow-length", "7"),
                (["loglevel", "notice"], "verbose", "0"), (["--", "--disable-flush-all=on"], "disable-flush-all", "yes"),
                (["notify-keyspace-events", "Ex"], "notify-keyspace-events", "xE"), (["notify-keyspace-events", ""], "notify-keyspace-events", "NULL")):
            printed = config(server, "set", *words)
            assert "in effect on" in printed and "has no --state-dir" in printed and values(server, name) == [value], (words, printed)
        assert int(server.stats()["limit_maxbytes"]) >> 20 == 1024 and server.connect().ask(b"flush_all\r\n").startswith(b"CLIENT_ERROR")
        assert list(config_json(server, "GET", "maxmemory-p*")["settings"]) == ["eviction"]
        assert "put this one into the configuration file" in config(server, "set", "threads", "2")
        assert "A restart does not apply" in ringctl(server, "status")


def bad_input_changes_nothing(directory, _):
    with start("-X", "-I", "2m", "--state-dir=%s" % directory) as server:
        before = server.stats("config")
        for words, reason in (("memory-limt 1g", 'did you mean "memory-limit"'), ("eviction lur", 'did you mean "lru"'), ("threads 0", "greater than 0"),
                              ("maxmemory 0", "always has a limit"), ("maxmemory 128", "counts bytes"),
                              ("memory-limit 2", "1/2 of memory"), ("sync always", "requires --data-dir"), ("min-replicas 1", "only to a cluster"),
                              ("memory-limit=", "requires a value"), ("maxclients 9", "given twice"), ("max-item-size 1m", "would lose"),
                              ("notify-keyspace-events Q", "only the letters"), ("port 1", "belongs to one node"), ("dir /etc", "belongs to one node"),
                              ("log-file /etc/x", "belongs to one node"), ("users /dev/null", "controls access"), ("requirepass hunter2", "controls access"),
                              ("http-browser yes", "reload the node"),
                              ("ssl_verify_mode 0", "controls access"), ("secret x", "is a secret"), ("ring slots", "split the cluster"),
                              ("replicas 2", "ringctl replicas"), ("pool a", "ringctl pools set"), ("hot_lru_pct 5", "no effect"),
                              ("disable-dumping no", "more than the node's own options"), ("enable-shutdown yes", "more than the node's own options")):
            printed = config(server, "set", "conn-limit", "77", *words.split(), status=1)
            assert reason in printed and "hunter2" not in printed, (words, printed)
        for words in (["set"], ["set", "threads"], ["set", "threads", "1 2"], ["set", "threads", "1\r\nflush_all\x01"], ["unset"], ["unset", "threads=1"]):
            config(server, *words, status=2)
        assert "ringctl pools set" in config(server, "set", "pool", "default ttl=48h", status=2)
        assert "did you mean" in config(server, "get", "treads", status=1)
        changes = config_json(server, "set", "--dry-run", "conn-limit=77", "threads=3")["changes"]
        assert [bool(changes[name]["needs_restart"]) for name in ("conn-limit", "threads")] == [False, True], changes
        assert "1/2 of memory" in config(server, "set", "--dry-run", "memory-limit=2", status=1)
        for line in (b"set threads", b"unset threads=1", b"set a\x1b=\xff", b"set threads=" + b"1" * 300):
            reply = server.connect().ask(b"settings %s\r\n" % line)
            assert reply.startswith(b"CLIENT_ERROR") and reply.decode("ascii").strip().isprintable(), reply
        assert server.stats("config") == before and not list(directory.iterdir())


def one_rule_of_precedence(directory, _):
    conf = directory / "conf"
    conf.write_text("memory-limit 32\n")
    with start("--config=%s" % conf, "--state-dir=%s" % directory, "-c", "500") as server:
        config(server, "set", "memory-limit", "48", "conn-limit", "400", "max-item-size", "8m")
        assert "overrides 32 from %s:1" % conf in config(server, "get", "maxmemory")
        conf.write_text("memory-limit 40\n")
        assert reload(server) and values(server, "memory-limit", "conn-limit") == ["48", "400"]
        server.wait_output("memory-limit 48 from ringctl config set overrides 40 from")

        redis_config_set(server, "maxmemory", "56mb")
        assert reload(server) and values(server, "memory-limit") == ["56"] and source(server, "memory-limit") == "a command"
        assert config_json(server, "diff", "memory-limit", status=1)["settings"]["memory-limit"]["reasons"] == ["changed"]
        config(server, "set", "memory-limit", "48")
        assert values(server, "memory-limit") == ["48"]

        conf.write_text("memory-limit 12\n")
        assert reload(server) and "conflicts with the cluster-wide value of max-item-size" in config(server, "unset", "memory-limit", status=1)
        config(server, "unset", "memory-limit", "max-item-size", "conn-limit")
        assert values(server, "memory-limit", "conn-limit") == ["12", "500"] and source(server, "conn-limit") == "the command line"
        config(server, "set", "max-item-size", "4m")
        conf.write_text("memory-limit 4\n")
        assert not reload(server) and values(server, "memory-limit") == ["12"]

        server.restart()
        server.wait_output("ignoring the cluster-wide value of max-item-size")
        assert server.stats()["config_ignored"] == "1" and "max-item-size is ignored" in ringctl(server, "status")


def values_survive_a_crash(directory, _):
    for place in ("state-dir", "data-dir", "memory-file"):
        (directory / "state-dir").mkdir(exist_ok=True)
        option = "--%s=%s" % (place, directory / place)
        with start(option) as server:
            printed = config(server, "set", "threads=2", "eviction=lru")
            assert "threads 2: needs a restart" in printed and "not saved" not in printed, printed
            assert server.stats()["config_restart_needed"] == "1" and "Restart pending for threads 2 (now 1)" in ringctl(server, "status")
            assert json.loads(ringctl(server, "-j", "status"))["pending_settings"][0]["pending"] == "2"
            assert list(config_json(server, "diff", status=1)["settings"]) == ["threads"]
            server.restart()
            assert values(server, "threads", "eviction") == ["2", "lru"] and server.stats()["threads"] == "2", place
            assert source(server, "threads") == "ringctl config set" and "no setting differs" in config(server, "diff")
    with start(option, "--local-settings") as server:
        assert values(server, "threads") == ["1"] and "--local-settings" in config(server, "diff", status=1)
        config(server, "unset", "threads")
    with start(option) as server:
        assert values(server, "threads", "eviction") == ["1", "lru"]
        server.kill()
        saved = next(directory.glob("memory-file.settings-*"))
        saved.write_bytes(saved.read_bytes().replace(b"lru", b"lfu"))
        server.start()
        assert values(server, "eviction") == ["s3fifo"] and "is damaged" in server.output()


def a_profile_stays_durable(directory, _):
    with start("--profile=redis", "-m", "64", "--data-dir=%s" % directory) as server:
        assert "--durable off" in config(server, "set", "appendfsync", "never", status=1)
        config(server, "set", "maxmemory", "96mb", "maxmemory-policy", "volatile-lru")
        assert server.stats()["config_restart_needed"] == "0"
        config(server, "unset", "maxmemory-policy")
        assert values(server, "memory-limit", "eviction") == ["96", "noeviction"]
        config(server, "set", "scripts", "no")
        config(server, "set", "scripts", "yes")


def a_journal_stays_loadable(directory, _):
    with start("--eviction=noeviction", "-m", "8", "--memory-ceiling=8", "--data-dir=%s" % directory) as server, server.connect() as client:
        config(server, "set", "memory-limit", "32")
        for i in range(100):
            assert client.set(b"k%d" % i, b"x" * 100000) == b"STORED\r\n"
        for words in (["set", "memory-limit", "9"], ["unset", "memory-limit"]):
            assert "could not load the journal" in config(server, *words, status=1)
        config(server, "set", "memory-limit", "16")
        config(server, "set", "memory-ceiling", "32", "memory-limit", "4")
        assert "could not load the journal" in config(server, "set", "memory-ceiling", "8", status=1)
        server.restart()
        assert server.stats()["curr_items"] == "100"


def a_later_restriction_wins(directory, _):
    """An admin sets a value that allows nothing new, and then the owner of the machine forbids it."""
    conf = directory / "conf"
    conf.write_text("memory-limit 32\n")
    with start("--config=%s" % conf, "--state-dir=%s" % directory) as server:
        config(server, "set", "disable-dumping", "no")
        conf.write_text("disable-dumping\n")
        assert reload(server) and values(server, "disable-dumping") == ["yes"]
        server.restart()
        assert values(server, "disable-dumping") == ["yes"] and "more than the node's own options" in config(server, "diff", status=1)


def only_an_admin_changes(directory, _):
    for name, permissions in (("admin", "administer"), ("app", "read,write")):
        (directory / name).touch(0o600)
        (directory / name).write_text("%s:password\n" % name)
        subprocess.run([testlib.ringctl_path(), "users", "add", name, permissions, "--users=%s/users" % directory],
                       input=b"password\n", capture_output=True, check=True)
    with start("--users=%s/users" % directory) as server:
        assert "administer permission" in config(server, "-u", directory / "app", "set", "conn-limit", "99", status=1)
        config(server, "-u", directory / "admin", "set", "conn-limit", "88")
        server.wait_output("audit: admin")
        assert config_json(server, "-u", directory / "app", "get", "maxclients")["settings"]["conn-limit"]["value"] == "88"


@contextlib.contextmanager
def scratch(_):
    with tempfile.TemporaryDirectory(prefix="ringcache-") as name:
        yield Path(name)


testlib.tell([people_spell_it_their_way, bad_input_changes_nothing, one_rule_of_precedence, values_survive_a_crash, a_profile_stays_durable,
              a_journal_stays_loadable, a_later_restriction_wins, only_an_admin_changes], testlib.arguments_of(__doc__), scratch)
