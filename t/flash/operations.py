#!/usr/bin/python3
"""What an operator sees of flash: ringctl status, the HTTP API, the dashboard, and a restore from a journal."""

import contextlib
import json
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import preload  # noqa: E402
import testlib  # noqa: E402
import web  # noqa: E402
from dashboard import Page  # noqa: E402
from flash_checks import Model, directory, figures, keys, serve, wait_figure, wait_on_disk  # noqa: E402
from flash_disks import FAIL, FlashDisk  # noqa: E402
from forms import full_story  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

HTTP = ["--http=127.0.0.1:0", "-v"]
TWICE = 1000  # values that fill the memory twice
NOT_READY = 8


def get(server, path):
    return json.loads(web.ask(web.http_port(server), path)[2])


def problems(server):
    return [(one["cause"], one["nodes"]) for one in get(server, "/v1/overview")["problems"]]


@contextlib.contextmanager
def failed(disk, server, chance):
    with disk.writes(FAIL):
        Model(chance).write(server, keys(2 * TWICE, b"more"), paced=[])
        wait_figure(server, "state", "failed")
        yield


def status_of_a_server(path, chance):
    with serve(path, size=None) as server:
        assert "flash" not in run_ringctl("status", at=server.port).output
    disk = FlashDisk(path / "flash")
    with preload.library("failing_flash"), serve(path, *HTTP) as server:
        Model(chance).write(server, keys(TWICE))
        wait_on_disk(server)
        wait_figure(server, "state", "ok")
        status = run_ringctl("status", "--check", "--verbose", at=server.port).output
        assert re.search(r"\nflash:\n  \S+: ok, [\d.]+ MiB of [\d.]+ MiB used by \d+ items\n", status)
        assert get(server, "/v1/overview")["flash"]["items"] == figures(server)["items"] > 0
        with failed(disk, server, chance):
            assert "flash_failed (warning)" in run_ringctl("status", "--check", at=server.port, status=NOT_READY).output
            testlib.wait_for_value(lambda: problems(server), [("flash_failed", [])], "the problems")
            run_ringctl("ready", at=server.port)


def status_of_a_cluster(path, chance):
    disk = FlashDisk(path / "flash")
    with preload.library("failing_flash"), testlib.Cluster(2, ["-t", "1", "-m", "8", "--replicas=0", *HTTP]) as cluster:
        plain, flash = cluster.nodes
        flash.stop()
        flash.options.append("--flash=%s:64m" % disk.path)
        flash.start()
        cluster.wait_linked()
        where = {"at": plain.port, "secret": cluster.secret}
        run_ringctl("wait", **where)
        nodes = json.loads(run_ringctl("status", "--check", "--json", **where).stdout)["nodes"]
        assert "flash" not in nodes[0] and nodes[1]["flash"] == {"state": "ok", "live_bytes": 0, "size_bytes": figures(flash)["size_bytes"], "items": 0}
        names = re.findall(r"(?m)^# TYPE (\w+)", web.ask(web.http_port(flash), "/metrics")[2].decode())
        assert len(names) == len(set(names)), "a metric comes twice"
        with failed(disk, flash, chance):
            printed = run_ringctl("status", "--check", "--verbose", status=NOT_READY, **where).output
            assert "  n1: failed, " in printed and "n1 has a failed flash disk" in printed, printed
            testlib.wait_for_value(lambda: problems(plain), [("flash_failed", ["n1"])], "the problems")
            run_ringctl("wait", **where)


def a_restore_counts_what_it_leaves_out(path, chance):
    with serve(path, "--data-dir=%s/data" % path) as server:
        model = Model(chance)
        model.write(server, keys(TWICE))
        run_ringctl("snapshot", at=server.port)  # until then, the journal has the values too
        model.delete(server, keys(10))
        stubs = figures(server)["items"]
    with testlib.Server() as target:
        result = run_ringctl("restore", "--json", str(path / "data"), at=target.port)
        counts = json.loads(result.stdout)
        assert 0 < counts["on_flash"] <= stubs and counts["on_flash"] + counts["stored_keys"] == TWICE - 10, (stubs, counts)
        assert "warning: %d items cannot be restored" % counts["on_flash"] in result.stderr, result.stderr
        assert len(model.misses(target, paced=[])) == counts["on_flash"]
        assert "left out, because the values were on flash" in run_ringctl("restore", "--dry-run", str(path / "data"), at=target.port).stdout


@full_story
def the_dashboard(path, chance):
    disk = FlashDisk(path / "flash")
    with Page() as page, preload.library("failing_flash"), serve(path, *HTTP) as server:
        model = Model(chance)
        model.write(server, keys(TWICE))
        model.expect(server, keys(7))
        wait_on_disk(server)
        page.resize(1280, 844)
        page.open("http://127.0.0.1:%d/#nodes" % web.http_port(server))
        page.wait_text("#flash-files", " of 128 MB")
        (state, _, _, items, hits), = page.rows("#flash-files")
        assert (state, int(items), int(hits)) == ("ok", figures(server)["items"], figures(server)["hits"])
        with failed(disk, server, chance):
            page.wait_headline("The server has a failed flash disk")
            page.wait_text("#flash-files", "failed")
            page.keep("flash")
        assert not page.messages()


testlib.tell([status_of_a_server, status_of_a_cluster, a_restore_counts_what_it_leaves_out, the_dashboard], testlib.arguments_of(__doc__), directory)
