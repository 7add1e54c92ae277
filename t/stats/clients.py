#!/usr/bin/python3
"""`stats clients`, `ringctl clients`, /v1/clients and the clients in `ringctl hotkeys`."""

import base64
import contextlib
import json
import os
import re
import socket
import struct
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
import web
from client_load import exchange, named, repeating
from passwords import hashed
from resp import encode
from ringctl_runner import run_ringctl

OPTIONS = ["-m", "64", "-t", "2", "--http=127.0.0.1:0", "-v"]
VALUE = b"v" * 1000
BINARY_GETQ = struct.pack(">BBHBBHIIQ", 0x80, 0x09, 4, 0, 0, 0, 4, 0, 0) + b"none"
BINARY_NOOP = struct.pack(">BBHBBHIIQ", 0x80, 0x0a, 0, 0, 0, 0, 0, 0, 0)


def ringctl(node, *words, **options):
    return run_ringctl("-t", "10000", *words, at=node.port, **options)


def until(ask, is_right, what):
    """On a busy machine a second can have too few rounds for a ratio."""
    answers = []
    testlib.wait_for(lambda: answers.append(ask()) or is_right(answers[-1]), lambda: "%s: %s" % (what, answers[-1]))
    return answers[-1]


def by_name(result):
    return {client.get("name") or client.get("protocol"): client for client in result["clients"]}


def near(value, expected):
    return expected > 0 and 0.75 * expected < value < 1.25 * expected


def each_protocol_counts_at_its_node():
    with testlib.Cluster(2, [*OPTIONS, "--scripts"]) as cluster:
        names = cluster.holders(b"hot")[::-1]
        entry, primary = (cluster.nodes[int(name[1:])] for name in names)
        pool = [named(node, "web", "lib") for node in (entry, entry, primary)]
        text, binary, batch = entry.connect(), entry.connect(), named(entry, "batch")
        assert text.set(b"hot", VALUE) == b"STORED\r\n"
        hit = b"$1000\r\n" + VALUE + b"\r\n"

        def one_round():
            for c in pool:
                exchange(c, encode("GET", "hot") * 10, hit * 10)
            exchange(text, b"mg hot\r\nget a b c\r\nget d hot\r\n" * 5, (b"HD\r\nEND\r\nVALUE hot 0 1000\r\n" + VALUE + b"\r\nEND\r\n") * 5)
            exchange(binary, BINARY_GETQ * 19 + BINARY_NOOP, b"\x81" + BINARY_NOOP[1:])
            exchange(batch, encode("MULTI") + encode("MGET", "a", "hot") + encode("EXEC") + encode("EVAL", "return 1", 1, "a") + b"PING\r\n",
                     b"+OK\r\n+QUEUED\r\n*1\r\n*2\r\n$-1\r\n" + hit + b":1\r\n+PONG\r\n")
            with entry.connect() as short:
                exchange(short, encode("CLIENT", "SETNAME", "cron") + encode("PING"), b"+OK\r\n+PONG\r\n")

        def has_ratio(result):
            found = by_name(result)
            rounds = found["web"]["request_rate"] / 30
            rates = {"memcached": 15, "binary": 20, "batch": 5, "cron": 2}
            return (all(name in found and near(found[name]["request_rate"], n * rounds) for name, n in rates.items())
                    and near(rounds, sum(at > time.monotonic() - 2 for at in times) / 2) and near(found["cron"]["close_rate"], rounds)
                    and near(result["total"]["request_rate"], 72 * rounds) and near(found["web"]["byte_rate_out"], 30 * rounds * len(hit))
                    and near(found["web"]["byte_rate_in"], 30 * rounds * len(encode("GET", "hot"))))

        def has_senders(result):
            clients = result["keys"][0]["clients"] if result["keys"] and result["keys"][0]["key"] == "hot" else []
            return ([client["name"] or client["protocol"] for client in clients] == ["web", "memcached", "batch"]
                    and near(clients[0]["request_rate"], 3 * clients[1]["request_rate"]))

        with repeating(one_round) as times:
            result = until(lambda: json.loads(ringctl(primary, "clients", "--json").stdout), has_ratio, "the ratio")
            first = by_name(result)["web"]
            assert (first["host"], first["library"], first["connections"], result["not_asked"]) == ("127.0.0.1", "lib", 3, []), result
            assert [node["name"] for node in first["nodes"]] == names, first
            hot = until(lambda: json.loads(ringctl(primary, "hotkeys", "--json").stdout), has_senders, "the senders")["keys"][0]
            assert hot["clients"][1]["nodes"][0]["port"] == text.socket.getsockname()[1], hot
            assert "  from 127.0.0.1:%d " % text.socket.getsockname()[1] in ringctl(primary, "hotkeys").stdout
            assert ringctl(primary, "clients", "1").stdout.splitlines()[3].split()[1:4] == ["web", "-", "lib"]
            nodes = json.loads(web.ask(web.http_port(primary), "/v1/clients")[2])["nodes"]
            assert {node["name"]: by_name(node)["web"]["connections"] for node in nodes} == {names[0]: 2, names[1]: 1}, nodes
            assert b"batch" not in web.ask(web.http_port(entry), "/metrics")[2].split(b'"')


def samples_keep_the_ratio_and_the_table_is_bounded():
    with testlib.ringcached([*OPTIONS, "-t", "1"]) as server:
        for n in range(600):
            named(server, "idle%d" % n)
        heavy, light = named(server, "heavy"), named(server, "light")

        def one_round():
            for c, n in (heavy, 4), (light, 1):
                exchange(c, encode("MGET", *range(200)) * n, (b"*200\r\n" + b"$-1\r\n" * 200) * n)

        def has_ratio(result):
            found = by_name(result)
            return {"heavy", "light"} <= set(found) and near(found["heavy"]["request_rate"], 4 * found["light"]["request_rate"])

        with repeating(one_round, 0):
            result = until(lambda: json.loads(ringctl(server, "clients", "1000", "--json").stdout), has_ratio, "the ratio")
        assert len(result["clients"]) == 200 and 602 <= result["total"]["connections"] <= 605, result["total"]


def a_huge_request_is_inspected_in_part():
    with testlib.ringcached(OPTIONS) as server, server.connect() as text, server.connect() as redis:
        def one_round():
            exchange(text, b"get" + b" a" * 4096 + b" late\r\n", b"END\r\n")
            exchange(redis, encode("EXISTS", *["b"] * 4096, "late"), b":0\r\n")

        def keys():
            return {value for name, value in server.stats("clients").items() if name.endswith(":key")}

        with repeating(one_round, 0.1):
            assert until(keys, lambda found: found >= {"a", "b"}, "both keys") == {"a", "b"}


def blocked_and_slow_on_a_unix_socket():
    with tempfile.TemporaryDirectory() as folder:
        path = folder + "/socket"
        with testlib.ringcached(["-s", path], listen=False) as server, contextlib.ExitStack() as stack:
            def connect():
                s = stack.enter_context(socket.socket(socket.AF_UNIX))
                testlib.wait_for(lambda: s.connect_ex(path) == 0, "the socket")
                return testlib.Connection(s)
            server.connect = connect
            named(server, "worker").send(encode("BLPOP", "jobs", 0))
            deaf = connect()
            assert deaf.set(b"large", b"x" * 500000) == b"STORED\r\n"
            deaf.send(b"get large\r\n" * 50)
            result = until(lambda: json.loads(run_ringctl("clients", "--json", at=path).stdout), lambda r: r["total"]["slow"] > 0, "a slow client")
            found = {name: (one["host"], one["blocked"], one["slow"]) for name, one in by_name(result).items() if name}
            assert found == {"worker": ("unix", 1, 0), "memcached": ("unix", 0, 1)}, result


def permissions_and_names():
    rules = {"ops": "+@all", "app": "+@all -@dangerous", "reader": "+@all -client|list"}
    with tempfile.TemporaryDirectory() as folder:
        with open(os.open(folder + "/users", os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as users:
            users.writelines("%s %s rules ~* &* %s\n" % (user, hashed("pw"), rule) for user, rule in rules.items())
            users.write("clerk %s read,write\n" % hashed("pw"))
        for user in *rules, "clerk":
            with open(os.open("%s/%s" % (folder, user), os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as login:
                login.write(user + ":pw\n")
        with testlib.ringcached([*OPTIONS, "--users=%s/users" % folder]) as server:
            def run(user, *words, **options):
                return ringctl(server, "-u", "%s/%s" % (folder, user), *words, **options)

            def get(user):
                login = "Basic " + base64.b64encode(user.encode() + b":pw").decode()
                return web.ask(web.http_port(server), "/v1/clients", Authorization=login)

            odd, key = "<b>\"'\\%1b", b"\x1b[2J\xff"
            c = named(server, odd, "$(x)", ("app", "pw"))
            assert c.ask(encode("CLIENT", "SETNAME", key)).startswith(b"-ERR")
            with repeating(lambda: exchange(c, encode("GET", key) * 5, b"$-1\r\n" * 5)):
                assert by_name(json.loads(run("ops", "clients", "--json").stdout))[odd]["user"] == "app"
                shown = until(lambda: run("ops", "hotkeys").stdout, lambda text: odd + ", user app, $(x)\n" in text, "the sender")
                assert shown.isascii() and "\x1b" not in shown, shown
                node = until(lambda: json.loads(get("ops")[2])["nodes"][0], lambda node: node["keys"], "a key")
                assert (node["keys"][0]["key_text"], by_name(node)[odd]["user"]) == (r"$'\x1b[2J\xff'", "app"), node

                result = json.loads(run("clerk", "clients", "--json").stdout)
                assert by_name(result)[odd]["user"] is None and not result["shows_users"], result
                assert "key:1:key" not in run("clerk", "stats", "clients").stdout and "key:1:key" in run("ops", "stats", "clients").stdout
                assert [get(user)[0] for user in ("clerk", "reader")] == [403, 403]
                assert "permi" in run("reader", "clients", status=1).stderr
                shown = until(lambda: run("reader", "hotkeys").stdout, lambda text: "[2J" in text, "the hot key")
                assert odd not in shown and "Clients are not shown: " in shown, shown

            # These failures are over before anybody asks.
            redis, text = server.connect(), server.connect()
            for user in "app", "app", "a-secret":
                assert redis.ask(encode("AUTH", user, "wrong")).startswith(b"-WRONGPASS")
            assert text.set(b"auth", b"app wrong").startswith(b"CLIENT_ERROR")
            assert web.ask(web.http_port(server), "/v1/clients", Authorization="Basic " + base64.b64encode(b"app:wrong").decode())[0] == 401
            shown = run("ops", "clients").stdout
            assert re.search(r"^Failed logins from 127.0.0.1 with a wrong password for user app: 4, last \d+ s ago$", shown, re.M), shown
            assert "from 127.0.0.1 as an unknown user: 1," in shown and "secret" not in shown, shown
            logins = json.loads(run("clerk", "clients", "--json").stdout)["failed_logins"]
            assert [(one["host"], one["user"], one["failures"]) for one in logins] == [("127.0.0.1", None, 5)], logins
            logins = json.loads(get("ops")[2])["nodes"][0]["failed_logins"]
            assert [(one.get("user"), one["failures"]) for one in logins] == [("app", 4), (None, 1)], logins


def sidecars_and_rest_are_clients():
    with testlib.Cluster(1, OPTIONS) as cluster, tempfile.NamedTemporaryFile("w") as secret:
        node = cluster.nodes[0]
        secret.write(ringctl(node, "-S", cluster.secret.name, "sidecar-secret").stdout)
        secret.flush()
        with testlib.Server("--sidecar", "--join=" + cluster.list[0].split("=")[1], "--secret=" + secret.name) as sidecar:
            testlib.wait_for(lambda: sidecar.stats("sidecar")["reachable_nodes"] == "1", "the sidecar's link")
            redis, text = named(sidecar, "web"), sidecar.connect()

            def one_round():
                exchange(redis, encode("SET", b"hot\xff", "v") * 10, b"+OK\r\n" * 10)
                exchange(text, b"".join(b"get warm%d\r\n" % n for n in range(5)), b"END\r\n" * 5)
                assert web.ask(web.http_port(node), "/v1/cache/cold")[0] == 404

            def has_ratio(result):
                found = by_name(result)
                return {"sidecar", "rest"} <= set(found) and near(found["sidecar"]["request_rate"], 15 * found["rest"]["request_rate"])

            def senders():
                keys = json.loads(ringctl(node, "hotkeys", "--json").stdout)["keys"]
                return {key["key"]: [client["protocol"] for client in key["clients"]] for key in keys}

            with repeating(one_round):
                found = by_name(until(lambda: json.loads(ringctl(node, "clients", "--json").stdout), has_ratio, "the ratio"))
                assert (found["sidecar"]["host"], found["rest"]["host"], found["rest"]["close_rate"]) == ("127.0.0.1", "127.0.0.1", 0), found
                until(senders, lambda keys: keys.get("hot%FF") == keys.get("warm0") == ["sidecar"], "the senders")
                assert "behind a sidecar" in ringctl(node, "clients").stdout
                own = json.loads(ringctl(sidecar, "clients", "--json").stdout)
                assert own["sidecar"] and {"web", "memcached"} <= set(by_name(own)) and "sidecar" not in by_name(own), own


def hidden_with_x():
    with testlib.ringcached([*OPTIONS, "-X"]) as server, server.connect() as c:
        assert c.ask(b"stats clients\r\n") == c.ask(b"stats nodes clients\r\n") == b"CLIENT_ERROR stats clients not allowed\r\n"
        assert "-X" in ringctl(server, "clients", status=1).stderr
        assert web.ask(web.http_port(server), "/v1/clients")[0] == 403


if __name__ == "__main__":
    testlib.run_each([each_protocol_counts_at_its_node, samples_keep_the_ratio_and_the_table_is_bounded, a_huge_request_is_inspected_in_part,
                      blocked_and_slow_on_a_unix_socket, permissions_and_names, sidecars_and_rest_are_clients, hidden_with_x],
                     testlib.arguments_of(__doc__), lambda story: story())
