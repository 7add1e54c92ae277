"""t/kubernetes/cases_release.py: the packaged chart with the image that it names, as users install them."""

import contextlib
import os
import subprocess

import yaml

from harness import CHART, case
from releases import CLIENT_SECONDS

KEYS = 100


def packaged_chart(space):
    if given := os.environ.get("RELEASE_CHART"):
        return given
    space.helm("package", CHART, "--destination", space.directory)
    package, = space.directory.glob("*.tgz")
    return package


def require_image(release):
    """Fails at once, where Helm would wait for minutes."""
    statefulset, = [each for each in release.render() if each["kind"] == "StatefulSet"]
    image = statefulset["spec"]["template"]["spec"]["containers"][0]["image"]
    present = subprocess.check_output(["ctr", "-n", "k8s.io", "images", "list", "--quiet"], text=True).split()
    assert {image, "docker.io/" + image, "docker.io/library/" + image} & set(present), "the chart names %s, but the node has %s" % (image, present)


@case(seconds=60)
def released(space):
    # Listing the cases must work without these packages.
    import pymemcache
    import redis

    space.restrict()
    release = space.release({"backup": {"enabled": True, "resources": {"requests": {"cpu": "10m"}}}}, chart=packaged_chart(space))
    require_image(release)
    release.install("--wait")
    version = yaml.safe_load(str(space.helm("show", "chart", release.chart)))["appVersion"]
    assert [node["release"] for node in release.status()["nodes"]] == [version] * 3

    items = {"item:%d" % n: b"value %d" % n for n in range(KEYS)}
    with contextlib.closing(pymemcache.Client(release.address(), timeout=CLIENT_SECONDS, default_noreply=False)) as memcached:
        assert memcached.set_many(items) == []
        with redis.Redis(*release.address(), socket_timeout=CLIENT_SECONDS) as client:
            assert client.mget(list(items)) == list(items.values())
            assert client.set("greeting", "hello")
        assert memcached.get("greeting") == b"hello"
    space.kubectl("create", "job", "--from=cronjob/ringcache-backup", "first")
    assert "saved %d items" % (KEYS + 1) in space.wait_job("first")
    with release.load() as load:
        load.wait_progress()
    release.uninstall()
