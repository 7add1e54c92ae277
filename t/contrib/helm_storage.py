#!/usr/bin/python3
"""The chart's volumes, journals, backups and sizes."""

import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
from forms import full_story
from helm import assert_taken, backup_pod_of, config_of, container_of, local_arguments, memory_needed, parsed, pod_of, services_of, tell


def passes_startup_probe(objects, port):
    _, flags, script = container_of(objects)["startupProbe"]["exec"]["command"]
    return testlib.run(flags, script.replace("11211", str(port)), program=shutil.which("bash"))[0] == 0


def durable(helm, chance):
    volume = {"enabled": True, "items": True, "size": "5Gi"}
    for value, lines in ("always", {"durable", "sync always"}), ("second", {"durable", "sync second"}), ("disabled", {"no-durable"}):
        objects = helm.render(persistence={**volume, "durable": value})
        assert lines <= set(config_of(objects))
        assert parsed(objects, "StatefulSet")["spec"]["podManagementPolicy"] == "Parallel", "a first start needs all pods"
        assert_taken(helm, objects, 3)
    always = {**volume, "durable": "always"}
    helm.render(persistence=always, nodes=2, extraArgs=["--authority=etcd:http://etcd:2379"])
    helm.refuse("two nodes", persistence=always, nodes=2)
    helm.refuse("requires replicas", persistence=always, replicas=0)
    helm.refuse("0.4.0 or later", persistence=always, image={"tag": "0.3.0"})
    helm.refuse("remove persistence.sync", persistence={**always, "sync": "never"})
    helm.refuse("requires persistence.items", persistence={"durable": "always"})


def journal_history(helm, chance):
    def retained(persistence, **values):
        objects = helm.render(persistence={**volume, **persistence}, **values)
        words = parsed(objects, "StatefulSet")["spec"]["template"]["spec"]["containers"][0]["args"]
        return [word.partition("=")[2] for word in words if word.startswith("--journal-retain")]

    volume, always = {"enabled": True, "items": True, "size": "5Gi"}, {"durable": "always"}
    assert retained(always) == retained({}, profile="redis") == ["24h"]
    assert retained({"journalRetain": 2592000}) == ["2592000"]
    assert retained({"journalRetain": "1w1h30m"}, backup={"keep": "7,1w1h30m"}) == ["1w1h30m"]
    assert retained({**always, "journalRetain": 0}) == ["0"]
    assert retained({}) == retained({"journalRetain": 0}, image={"tag": "0.4.0"}) == []
    assert retained(always, image={"tag": "0.4.0"}) == retained(always, config="journal-retain 1h") == []
    helm.refuse("0.5.0 or later", persistence={**volume, "journalRetain": "7d"}, image={"tag": "0.4.0"})
    helm.refuse("requires persistence.items", persistence={"journalRetain": "7d"})


def items_on_a_volume(helm, chance):
    """A node that is loading its journal accepts connections, but does not answer yet."""
    assert "data-dir" not in helm.render(persistence={"enabled": True})["StatefulSet"]
    objects = helm.render(persistence={"enabled": True, "items": True, "size": "5Gi", "sync": "always", "loadTimeoutSeconds": 3600})
    assert {"data-dir /var/lib/ringcached", "sync always"} <= set(config_of(objects))
    assert_taken(helm, objects, 3)
    claim, = parsed(objects, "StatefulSet")["spec"]["volumeClaimTemplates"]
    assert {"name": claim["metadata"]["name"], "mountPath": "/var/lib/ringcached"} in container_of(objects)["volumeMounts"]
    probe = container_of(objects)["startupProbe"]
    assert probe["periodSeconds"] * probe["failureThreshold"] == 3600
    for memory, seconds in (1024, 900), ("256Gi", 2560):
        probe = container_of(helm.render(memory=memory, persistence={"enabled": True, "items": True, "size": "1Ti"}))["startupProbe"]
        assert probe["periodSeconds"] * probe["failureThreshold"] == seconds
    assert "--wait=15360" in helm.render(memory="256Gi")["Job"] and "--wait=3600" in objects["Job"]
    assert "max-memory-limit 128g" in config_of(objects)
    for tag in ("0.5.0", "stable", "4cfdfe8d"):
        assert "max-memory-limit 128g" not in config_of(helm.render(image={"tag": tag}))
    with testlib.Server() as server:
        with server.standing_still():
            assert not passes_startup_probe(objects, server.port)
        testlib.wait_for(lambda: passes_startup_probe(objects, server.port), "a start-up probe that succeeds")
    assert not passes_startup_probe(objects, testlib.free_ports(1)[0])


def flash(helm, chance):
    def volume_of(objects):
        return next((one for one in pod_of(objects)["spec"]["volumes"] if one["name"] == "flash"), None)

    on, items = {"enabled": True, "size": "1Gi"}, {"enabled": True, "items": True, "size": "6Gi"}
    assert "flash" not in helm.render()["StatefulSet"]
    objects = helm.render(flash=on, pools={"a": {"prefix": "a", "flash": False}})
    assert {"flash /var/cache/ringcached/flash:1024m", "pool a,flash=no,prefix=a"} <= set(config_of(objects))
    assert {"name": "flash", "mountPath": "/var/cache/ringcached"} in container_of(objects)["volumeMounts"]
    assert volume_of(objects)["emptyDir"]["sizeLimit"] == container_of(objects)["resources"]["requests"]["ephemeral-storage"] == "1190Mi"
    claim = volume_of(helm.render(flash={**on, "volume": "ephemeral", "storageClass": "ssd"}))["ephemeral"]["volumeClaimTemplate"]["spec"]
    assert (claim["storageClassName"], claim["resources"]["requests"]["storage"]) == ("ssd", "1190Mi")

    objects = helm.render(flash={**on, "volume": "persistence"}, persistence=items)
    assert "flash /var/lib/ringcached/flash:1024m" in config_of(objects) and volume_of(objects) is None
    _, peak = memory_needed(*local_arguments(helm, objects))
    assert container_of(objects)["resources"]["limits"]["memory"] == "%dMi" % peak
    helm.render(flash=on, profile="redis", pools={"default": {"eviction": "s3fifo"}})

    helm.refuse("durable release", flash=on, persistence={**items, "durable": "always"})
    helm.refuse("durable release", flash=on, profile="redis", persistence=items)
    helm.refuse("sync always", flash=on, persistence={**items, "sync": "always"})
    helm.refuse("may evict any item", flash=on, profile="redis")
    helm.refuse("may evict any item", flash=on, pools={"default": {"flash": False}})
    helm.refuse("0.5.0 or later", flash=on, image={"tag": "0.4.0"})
    helm.refuse("0.5.0 or later", pools={"default": {"flash": False}}, image={"tag": "0.4.0"})
    helm.refuse("16Mi or more", flash={**on, "size": "1Mi"})
    helm.refuse("flash.volume=ephemeral", flash={**on, "storageClass": "ssd"})
    helm.refuse("requires persistence.items", flash={**on, "volume": "persistence"})
    helm.refuse("too small for flash.size", flash={**on, "volume": "persistence"}, persistence={**items, "size": "2Gi"})


def backups(helm, chance):
    """rendered_pods.py runs the job."""
    objects = helm.render(release="r" * 42, profile="redis", backup={"enabled": True}, tls={"enabled": True, "existingSecret": "mine"})
    pod, claim = backup_pod_of(objects), parsed(objects, "PersistentVolumeClaim")["metadata"]
    labels = pod["metadata"]["labels"]
    selectors = [parsed(objects, kind)["spec"]["selector"]["matchLabels"] for kind in ("PodDisruptionBudget", "StatefulSet")]
    for selector in selectors + [service["spec"]["selector"] for service in services_of(objects)]:
        assert not selector.items() <= labels.items(), selector
    assert {"ports": [{"port": 6379}], "from": [{"podSelector": {"matchLabels": labels}}]} in parsed(objects, "NetworkPolicy")["spec"]["ingress"]
    assert len(parsed(objects, "CronJob")["metadata"]["name"]) <= 52 and "tls.key" not in objects["CronJob"]
    assert pod["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"] == claim["name"]
    assert claim["annotations"]["helm.sh/resource-policy"] == "keep"
    assert pod["spec"]["containers"][0]["args"][2:] == ["--keep=7", "--zstd"]

    objects = helm.render(backup={"enabled": True, "keep": "3,30d", "zstd": False, "consistent": True, "existingClaim": "mine"})
    assert backup_pod_of(objects)["spec"]["containers"][0]["args"][2:] == ["--keep=3,30d", "--consistent"]
    assert "PersistentVolumeClaim" not in objects and 'claimName: "mine"' in objects["CronJob"]
    helm.refuse("backup.loginSecret", backup={"enabled": True}, users={"existingSecret": "people"})
    helm.refuse("0.5.0", backup={"enabled": True}, image={"tag": "0.4.0"})
    helm.refuse("podLabels", backup={"enabled": True, "podLabels": {"app.kubernetes.io/name": "ringcache"}})
    helm.refuse("keep", "schedule", backup={"keep": "6m", "schedule": "daily"})


@full_story
def no_durability_without_a_volume(helm, chance):
    own = {"extraArgs": ["--durable", "--data-dir", "/data/a"], "extraVolumeMounts": [{"name": "data", "mountPath": "/data"}]}
    for values in ({"config": "durable\ndata-dir /var/lib/ringcached"}, {"profile": "redis", "env": {"RINGCACHE_OPT_DATA_DIR": "/var/lib/ringcached"}},
                   {**own, "extraVolumes": [{"name": "data", "emptyDir": {}}], "persistence": {"enabled": True}}):
        helm.refuse("without a persistent volume", **values)
    helm.render(**own, extraVolumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "mine"}}])
    helm.render(profile="redis", config="data-dir /var/lib/ringcached\ndurable no")


@full_story
def quantities(helm, chance):
    for size, mib in ("1.5Gi", 1536), ("500M", 476), ("1e9", 953), (1e9, 953), ("100000k", 95), (".5Gi", 512), ("0.001Ti", 1048), ("200", 200):
        objects = helm.render(memory=size, region={"name": "west", "backlog": size})
        assert {"memory-limit %d" % mib, "region-backlog %d" % mib} <= set(config_of(objects)), (size, config_of(objects))
    for size, written in ("1.5Gi", "1.5Gi"), ("1Ti", "1Ti"), ("1E9", "1E9"), ("8Ei", "8Ei"), (10 ** 9, "1000000000"), ("100000K", "100000k"):
        objects = helm.render(memory="64Mi", persistence={"enabled": True, "items": True, "size": size}, backup={"enabled": True, "size": size})
        for claim in parsed(objects, "PersistentVolumeClaim"), parsed(objects, "StatefulSet")["spec"]["volumeClaimTemplates"][0]:
            assert claim["spec"]["resources"]["requests"]["storage"] == written
    objects = helm.render(pools={"a": {"prefix": "a", "min": "1e8", "max": "0.5Gi"}, "b": {"prefix": "b", "min": 64, "max": "0.5g"}})
    assert {"pool a,max=524288k,min=97657k,prefix=a", "pool b,max=524288k,min=65536k,prefix=b"} <= set(config_of(objects)), config_of(objects)
    assert_taken(helm, objects, 3)
    helm.refuse("512Mi", memory="512m")
    helm.refuse("memory=0", memory=0)
    helm.refuse("1.5G is smaller", memory="1.5Gi", persistence={"enabled": True, "items": True, "size": "1.5G"})


if __name__ == "__main__":
    tell(__doc__, [items_on_a_volume, durable, journal_history, flash, backups, no_durability_without_a_volume, quantities])
