"""t/http/api.py: the API under /v1 stores what memcached clients read, and the reverse; tells of the cluster and changes it; and lets in whom it
should. server/http/openapi.json describes it: each answer that this test gets is held against that, and each operation is asked for."""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
import web  # noqa: E402

SERVER = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "server", "http")
BYTES = "application/octet-stream"
ADDRESS = "10.99.0.1"  # of the namespace that this test makes

with open(os.path.join(SERVER, "openapi.json"), encoding="utf-8") as description:
    API = json.load(description)
answered = set()


# ---------------------------------------------------------------- the description

def resolve(value):
    """A part of the description without references, as JSON Schema has it."""
    if isinstance(value, list):
        return [resolve(one) for one in value]
    if not isinstance(value, dict):
        return value
    if "$ref" in value:
        part = API
        for name in value["$ref"].split("/")[1:]:
            part = part[name]
        return resolve(part)
    value = {name: resolve(one) for name, one in value.items()}
    if value.pop("nullable", False):
        value["type"] = [value["type"], "null"]
    return value


def operation(method, path):
    """The template of PATH, and what the description says of METHOD there."""
    path = path.split("?")[0]
    for template, methods in sorted(API["paths"].items()):
        pattern = re.sub(r"\\{\w+\\}", ".+", re.escape(template))
        if re.fullmatch(pattern, path):
            return template, resolve(methods[method.lower()])
    raise AssertionError("%s is not described" % path)


def check_schema(value, schema, where):
    try:
        import jsonschema  # pylint: disable=import-outside-toplevel
    except ImportError:
        return
    try:
        jsonschema.validate(value, schema)
    except jsonschema.ValidationError as error:
        raise AssertionError("%s: %s" % (where, error)) from error


def call(port, method, path, body=b"", **headers):
    """Status, headers and body of an answer that is as described."""
    status, told, answer = web.ask(port, path, method, body, **headers)
    template, described = operation(method, path)
    where = "%s %s: %d" % (method, path, status)
    assert str(status) in described["responses"], "%s is not described" % where
    answered.add((method, template, status))
    content = described["responses"][str(status)].get("content", {})
    assert told.get("content-type") == (list(content)[0] if content else None), (where, told)
    if "application/json" in content:
        answer = json.loads(answer)
        check_schema(answer, content["application/json"]["schema"], where)
    return status, told, answer


def check_description():
    """Each operation was asked for, with each answer but that of a busy server; and no path of the server is missing."""
    described = {(method.upper(), template, int(status)) for template, methods in API["paths"].items() for method, op in methods.items()
                 if method != "parameters" for status in op["responses"] if status != "503"}
    assert described <= answered, "never seen: %s" % sorted(described - answered)
    with open(os.path.join(SERVER, "answer.c"), encoding="utf-8") as f:
        rows = re.findall(r'\{"(/v1/[^"]+)", "([A-Z, ]+)"', f.read())
    assert len(rows) > 5
    for path, methods in rows:
        templates = [t for t in API["paths"] if t == path or re.fullmatch(re.escape(path) + r"\{\w+\}", t)]
        if path != "/v1/openapi.json":
            assert len(templates) == 1, path
            assert {m.upper() for m in API["paths"][templates[0]] if m != "parameters"} == set(methods.split(", ")) - {"HEAD"}, path


# ---------------------------------------------------------------- items

def path_of(key):
    return "/v1/cache/" + urllib.parse.quote(key, safe="")


def check_values(server, port):
    with server.connect() as c:
        for key in (b"a", b"a/b", b"user:1", b"k" * 250, b"<b>&'\"", "\u00fc\u20ac".encode()):
            for value in (b"", b"1", b"\r\nEND\r\n", b"\0\xff" * 5000, b"x" * 300000):
                done = call(port, "PUT", path_of(key), value)
                assert done[0] == 204, (key, value[:20], done)
                assert c.get(key) == value
                status, told, answer = call(port, "GET", path_of(key))
                assert (status, answer, told["ringcache-flags"]) == (200, value, "0") and "ringcache-ttl" not in told
        assert call(port, "GET", "/v1/cache/a/b")[2] == b"x" * 300000, "a slash as it is"
        assert c.set(b"c", b"of a client", flags=5, exptime=100) == b"STORED\r\n"
        status, told, answer = call(port, "GET", "/v1/cache/c")
        assert answer == b"of a client" and told["ringcache-flags"] == "5" and 90 <= int(told["ringcache-ttl"]) <= 100
        assert call(port, "PUT", "/v1/cache/c?ttl=3000000&flags=4294967295", b"2")[0] == 204
        told = c.ask(b"mg c f t\r\n")
        assert told in [b"HD f4294967295 t%d\r\n" % t for t in range(2999900, 3000002)], ("a long time is none since 1970", told)
    for key in (b" ", b"\0\n", b"a b\r\nflush_all"):
        assert call(port, "PUT", path_of(key), key)[0] == 204 and call(port, "GET", path_of(key))[2] == key
        assert call(port, "DELETE", path_of(key))[0] == 204 and call(port, "GET", path_of(key))[0] == 404


def check_versions(port):
    assert call(port, "DELETE", "/v1/cache/v")[0] == 404
    assert call(port, "PUT", "/v1/cache/v", b"0", If_Match="*")[0] in (404, 412)
    assert call(port, "PUT", "/v1/cache/v", b"1", If_None_Match="*")[0] == 204
    assert call(port, "PUT", "/v1/cache/v", b"2", If_None_Match="*")[0] == 412
    tag = call(port, "GET", "/v1/cache/v")[1]["etag"]
    _, told, _ = call(port, "PUT", "/v1/cache/v", b"3", If_Match=tag)
    assert told["etag"] != tag and call(port, "PUT", "/v1/cache/v", b"4", If_Match=tag)[0] == 412
    assert call(port, "PUT", "/v1/cache/v", b"5", If_Match="*")[0] == 204
    assert call(port, "DELETE", "/v1/cache/v", If_Match=tag)[0] == 412
    assert call(port, "GET", "/v1/cache/v", If_Match=tag)[0] == 412 and call(port, "GET", "/v1/cache/v", If_None_Match="*")[0] == 304
    tag = call(port, "GET", "/v1/cache/v")[1]["etag"]
    assert call(port, "DELETE", "/v1/cache/v", If_Match=tag.strip('"'))[0] == 204
    assert call(port, "PUT", "/v1/cache/v", b"6", If_Match='"1"')[0] == 404


def check_mistakes(server, port):
    """What is wrong is said, and the server goes on."""
    assert call(port, "GET", "/v1/memory?perfix=a")[0] == 400
    for path, method, headers in (("/v1/cache/" + "k" * 251, "GET", {}), ("/v1/cache/" + "%00" * 251, "DELETE", {}), ("/v1/cache/a?ttl=1h", "PUT", {}),
                                  ("/v1/cache/a?flags=-1", "PUT", {}), ("/v1/cache/a?TTL=1", "PUT", {}), ("/v1/cache/a?=&", "PUT", {}),
                                  ("/v1/cache/a", "PUT", {"If_Match": "yes"}), ("/v1/cache/a", "PUT", {"If_None_Match": '"1"'}),
                                  ("/v1/cache/a", "DELETE", {"If_Match": "0"}), ("/v1/prefixes/" + "k" * 201, "DELETE", {})):
        status, _, answer = call(port, method, path, b"x" if method == "PUT" else b"", **headers)
        assert status == 400 and len(answer["error"]) > 10, (path, answer)
    assert call(port, "PUT", "/v1/cache/a", b"x" * ((1 << 20) + 1))[0] == 413
    assert call(port, "GET", "/v1/stats/nothing")[0] == call(port, "GET", "/v1/stats/sizes")[0] == 404
    assert call(port, "GET", "/v1/admin/jobs/x")[0] == 400 and call(port, "GET", "/v1/admin/jobs/1")[0] == 404
    assert call(port, "POST", "/v1/admin/cluster/rebalance")[0] == 409
    server.assert_alive()


def check_unfinished(server, port):
    """Thousands of values that never end, and one of 100 MB, take no more memory than they may, and others are answered."""
    before = server.rss()
    with contextlib.ExitStack() as stack:
        for number in range(300):
            c = stack.enter_context(testlib.Connection(port))
            head = b"Transfer-Encoding: chunked\r\n\r\n%x\r\n" if number % 2 else b"Content-Length: %d\r\n\r\n"
            with contextlib.suppress(OSError):
                c.send(b"PUT /v1/cache/%d HTTP/1.1\r\n" % number + head % 1000000 + b"x" * 900000)
            if number % 100 == 0:
                assert call(port, "GET", "/v1/cache/nothing")[0] == 404
        grown = server.rss() - before
        assert grown < 80 << 20 or testlib.is_sanitized(), "%d MB more" % (grown >> 20)
    with testlib.Connection(port) as c, contextlib.suppress(OSError):
        c.send(b"PUT /v1/cache/huge HTTP/1.1\r\nContent-Length: 100000000\r\n\r\n")
        c.send(b"x" * 100000000)
    assert call(port, "GET", "/v1/cache/huge")[0] == 404


def check_figures(server, port):
    for group in ("", "/settings", "/items", "/slabs", "/threads", "/latency", "/hotkeys"):
        status, _, answer = call(port, "GET", "/v1/stats" + group)
        stats = server.stats(group[1:])
        assert status == 200 and (group == "/latency" or set(stats) <= set(answer)), (group, set(stats) - set(answer))
    assert call(port, "GET", "/v1/stats/settings")[2]["maxconns"] == 1024 and call(port, "GET", "/v1/cluster")[2]["cluster"] is None
    assert call(port, "GET", "/v1/history")[2]["events"][0]["kind"] == "start"
    overview = call(port, "GET", "/v1/overview")[2]
    assert abs(overview["time"] - time.time()) < 60 and overview["stats"]["limit_maxbytes"] == 64 << 20


# ---------------------------------------------------------------- who may

@contextlib.contextmanager
def file_of(text):
    with tempfile.NamedTemporaryFile() as f:
        f.write(text)
        f.flush()
        os.chmod(f.name, 0o644)
        yield f


def bearer(token):
    return {"Authorization": "Bearer " + token}


PATHS = [("GET", "/v1/cache/a"), ("PUT", "/v1/cache/a"), ("DELETE", "/v1/cache/a"), ("GET", "/v1/cluster"), ("GET", "/v1/overview"), ("GET", "/v1/stats"),
         ("DELETE", "/v1/prefixes/a"), ("GET", "/v1/memory"), ("GET", "/v1/commands"),
         ("GET", "/v1/stats/items"), ("GET", "/v1/activity"), ("GET", "/v1/clients"), ("GET", "/v1/history"),
         ("POST", "/v1/admin/cluster/rebalance"), ("GET", "/v1/admin/jobs/1")]


def check_sites(port):
    """Without a token: web sites of others cannot have a browser ask, and changes of the cluster come from this machine alone."""
    for method, path in PATHS:
        assert call(port, method, path, Origin="http://elsewhere.example")[0] == 403
        own = call(port, method, path, Origin="http://localhost:9150", Host="localhost:9150")[0]
        assert own in (200, 204, 404, 409), (path, own)
    for headers in ({"Host": "rebound.example"}, {"Host": "127.0.0.1.rebound.example"}, {"X_Forwarded_For": "192.0.2.1"}, {"Via": "1.1 proxy"}):
        assert call(port, "POST", "/v1/admin/cluster/rebalance", **headers)[0] == call(port, "GET", "/v1/admin/jobs/1", **headers)[0] == 403
        assert call(port, "GET", "/v1/cluster", **headers)[0] == (403 if "Host" in headers else 200)


def check_other_machines():
    """A client that does not come from loopback, in a network of its own, reads items, and does not change the cluster."""
    if not testlib.IS_ROOT or not shutil.which("ip") or subprocess.run(["unshare", "-n", "true"], check=False).returncode != 0:
        testlib.skip_part("no network namespaces")
        return
    script = "ip link set lo up && ip address add %s/32 dev lo && exec %s %s --elsewhere" % (ADDRESS, sys.executable, __file__)
    subprocess.run(["unshare", "-n", "sh", "-c", script], check=True)


def look_from_elsewhere():
    with testlib.Server("--http=%s:9150" % ADDRESS, "-m", "64") as server:
        server.wait_output("metrics and health at ")
        for path, want in (("/v1/cache/a", b"404"), ("/v1/cluster", b"200"), ("/v1/admin/jobs/1", b"403")):
            with testlib.Connection(9150, host=ADDRESS) as c:
                c.send(b"GET %s HTTP/1.1\r\nHost: cache.example\r\nConnection: close\r\n\r\n" % path.encode())
                assert c.rest().split()[1] == want, path


def check_tokens():
    """Files as people save them; a change counts at once, unless it is a mistake."""
    saved = "\ufeff# for the shop\r\n\r\n  s3cret!  \r\nother-one".encode()
    for text, why in ((b"", "contains no tokens"), (b"# none\n", "contains no tokens"), (b"good\ntwo words\n", "line 2 of"),
                      ("gr\u00fcn".encode(), "line 1 of")):
        with file_of(text) as f:
            status, said = testlib.run("-u", "nobody", "--http-token=" + f.name, "-p", "0", "--http=127.0.0.1:0")
            assert status != 0 and why in said, said
    for text in (saved, saved.decode("utf-8-sig").encode("utf-16")):
        with file_of(text) as f, testlib.Server("--http=127.0.0.1:0", "--http-token=" + f.name) as server:
            port = web.ready_http_port(server)
            for method, path in PATHS:
                for headers in ({}, bearer("wrong"), bearer("s3cret"), bearer(""), bearer("# for the shop"), {"Authorization": "Basic czNjcmV0IQ=="}):
                    status, told, _ = call(port, method, path, **headers)
                    assert status == 401 and told["www-authenticate"] == "Bearer", (path, headers, status)
                assert call(port, method, path, Host="any.example", **bearer("s3cret!"))[0] in (200, 204, 404, 409)
            assert call(port, "GET", "/v1/stats", Authorization="bearer  other-one")[0] == 200
            for path in ("/", "/metrics", "/healthz", "/readyz", "/v1/openapi.json"):
                assert web.ask(port, path)[0] == 200
            for new, good, bad in ((b"changed\n", "changed", "s3cret!"), (b"no good\n", "changed", "no good")):
                f.seek(0)
                f.truncate()
                f.write(new)
                f.flush()
                assert call(port, "GET", "/v1/stats", **bearer(good))[0] == 200 and call(port, "GET", "/v1/stats", **bearer(bad))[0] == 401


def check_browser():
    """t/http/key_browser.py has the details."""
    with file_of(b"token") as tokens, testlib.Server("--http=127.0.0.1:0", "--http-browser", "--http-token=" + tokens.name) as server:
        port = web.ready_http_port(server)
        assert call(port, "PUT", "/v1/cache/a", b"\xff", **bearer("token"))[0] == 204
        for method in ("GET", "POST"):
            for path in ("/v1/keys?match=a", "/v1/key?key=a"):
                assert call(port, method, path, **bearer("token"))[0] == 200
                assert call(port, method, path + "&db=x", **bearer("token"))[0] == 400
                assert call(port, method, path)[0] == 401
                assert call(port, method, path, Origin="http://other.example", **bearer("token"))[0] == 403
            assert call(port, method, "/v1/key?key=b", **bearer("token"))[0] == 404


def check_passwords():
    """Where clients of the cache have to log in, a token is the only way in; and it takes no password."""
    with file_of(b"user:password\n") as users, file_of(b"token") as tokens:
        for more, want in (([], 403), (["--http-token=" + tokens.name], 401)):
            with testlib.Server("--http=127.0.0.1:0", "-Y", users.name, *more) as server:
                port = web.http_port(server)
                assert {call(port, method, path)[0] for method, path in PATHS} == {want}
                if more:
                    assert call(port, "PUT", "/v1/cache/a", b"1", **bearer("token"))[0] == 204
                    assert call(port, "GET", "/v1/cache/a", **bearer("token"))[2] == b"1"


# ---------------------------------------------------------------- a cluster

def check_cluster():
    with testlib.Cluster(3, ["--failover=auto", "--http=127.0.0.1:0", "-v", "-m", "64", "-t", "1"]) as cluster:
        ports = [web.http_port(node) for node in cluster.nodes]
        testlib.wait_for(lambda: all(web.ask(port, "/readyz")[0] == 200 for port in ports), "nodes that are ready")
        for number in range(30):
            assert call(ports[number % 3], "PUT", "/v1/cache/k%d" % number, b"%d" % number)[0] == 204
            assert call(ports[(number + 1) % 3], "GET", "/v1/cache/k%d" % number)[2] == b"%d" % number
        check_values(cluster.nodes[0], ports[0])
        for port in ports:
            check_versions(port)
        check_rebalance(cluster, ports[0])
        check_silent(cluster, ports[0])


def owners(port):
    told = call(port, "GET", "/v1/cluster")[2]
    assert abs(sum(node["share"] for node in told["nodes"]) - 1) < 0.001
    return [node["name"] for node in told["nodes"] if node["owns"]]


def check_rebalance(cluster, port):
    """A node that an operator has set aside gets its keys back."""
    assert len(owners(port)) == 3
    cluster.ringctl("failover", "n1")
    testlib.wait_for(lambda: owners(port) == ["n0", "n2"], "others own its keys")
    status, _, job = call(port, "POST", "/v1/admin/cluster/rebalance")
    assert status == 202 and job["id"] > 0
    path = "/v1/admin/jobs/%d" % job["id"]
    testlib.wait_for(lambda: call(port, "GET", path)[2]["state"] == "done", "the end of the job")
    told = call(port, "GET", "/v1/admin/jobs/%d" % (job["id"] + 100))
    assert told[0] == 404, told
    assert len(owners(port)) == 3, owners(port)


def check_silent(cluster, port):
    """Clients that go away while another node is asked leave nothing behind."""
    stopped = cluster.nodes[2]
    os.kill(stopped.pid, signal.SIGSTOP)
    try:
        for number in range(30):
            with testlib.Connection(port) as c:
                c.send(b"GET /v1/cache/k%d HTTP/1.1\r\n\r\n" % number)
    finally:
        os.kill(stopped.pid, signal.SIGCONT)
    cluster.nodes[0].assert_alive()
    testlib.wait_for(lambda: int(cluster.nodes[0].stats()["curr_connections"]) <= 3, "no connection is left")


def main():
    begun = time.monotonic()

    def done(story, *arguments):
        nonlocal begun
        story(*arguments)
        print("%-20s %.1f s" % (story.__name__, time.monotonic() - begun), flush=True)
        begun = time.monotonic()
    with testlib.Server("--http=127.0.0.1:0", "-m", "64", "-t", "2") as server:
        port = web.http_port(server)
        done(check_values, server, port)
        done(check_versions, port)
        done(check_mistakes, server, port)
        done(check_figures, server, port)
        done(check_sites, port)
        done(check_unfinished, server, port)
    done(check_other_machines)
    done(check_tokens)
    done(check_browser)
    done(check_passwords)
    done(check_cluster)
    done(check_description)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--elsewhere"]:
        look_from_elsewhere()
    else:
        main()
