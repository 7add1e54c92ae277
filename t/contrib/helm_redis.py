#!/usr/bin/python3
"""The chart's Redis profiles, and its ports for cluster and Sentinel clients."""

import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
from helm import arguments_of, assert_taken, config_of, container_of, local_arguments, parsed, services_of, tell, value_of


def redis_profile(helm, chance):
    volume = {"enabled": True, "items": True, "size": "8Gi"}
    objects = helm.render(profile="redis", persistence=volume, sidecars={"enabled": True})
    assert_taken(helm, objects, 3, 6379)
    assert not re.search(r"(?<!User: )(?<!Group: )\b[12]1211\b|memcached", objects["StatefulSet"] + objects["ConfigMap"]), objects
    assert [one["containerPort"] for one in container_of(objects)["ports"]] == [6379, 16379]
    assert {"name": "RINGCTL_SERVER", "value": "$(POD_NAME):6379"} in container_of(objects)["env"]
    said = testlib.run(*local_arguments(helm, objects), "--check-config")[1]
    for line in ("port 6379", "protected-mode no", "durable yes", "sync second", "memory-limit 1024"):
        assert line + " #" in " ".join(said.split()), said
    helm.refuse("two nodes", profile="redis", nodes=2, persistence=volume)
    helm.refuse("0.4.0", profile="redis", image={"tag": "0.3.0"})


def assert_exposed(objects, own, others):
    """The pod, all Services and the policy for clients have the node's port OWN and the OTHERS."""
    named = {one["name"]: one["containerPort"] for one in container_of(objects)["ports"]}
    assert sorted(named.values()) == sorted([own, own + 10000, *others]), named
    services = services_of(objects)
    name, port = ("memcached", 11211) if own == 6379 else ("redis", 6379)
    if port not in others:  # for old pods after a change of the profile
        services[0]["spec"]["ports"].remove({"name": name, "port": port, "targetPort": name})
    for service in services:
        assert all(named[one["targetPort"]] == one["port"] for one in service["spec"]["ports"]), service
        assert {one["port"] for one in service["spec"]["ports"]} - {own + 10000} == {own, *others}, service
    assert [one["port"] for one in parsed(objects, "NetworkPolicy")["spec"]["ingress"][1]["ports"]] == [own, *others, name]


def assert_settings(helm, objects, *lines):
    said = testlib.run(*local_arguments(helm, objects), "--check-config")[1]
    for line in lines:
        assert line + " #" in " ".join(said.split()), said


def redis_cluster_profile(helm, chance):
    objects = helm.render(profile="redis-cluster", announce={"podIP": True})
    assert_taken(helm, objects, 3, 6379)
    assert_exposed(objects, 6379, [6380])
    assert_settings(helm, objects, "ring slots", "redis-cluster-port 6379", "redis-replica-port 6380", "protected-mode no")
    assert value_of(arguments_of(objects), "--announce") == "2001:db8::1"
    helm.refuse("profile=redis,", profile="redis-cluster", sentinel={"enabled": True})
    helm.refuse("6379", profile="redis-cluster", redisCluster={"port": 7777})
    helm.refuse("only names", profile="redis-cluster", announce={"podIP": True}, tls={"enabled": True, "existingSecret": "mine"})


def redis_ports(helm, chance):
    objects = helm.render(profile="redis", ring="slots", redisCluster={"enabled": True}, sentinel={"enabled": True, "names": ["a", "b"]},
                          announce={"domain": "example.com"})
    assert_exposed(objects, 6379, [7000, 7001, 26379])
    assert_settings(helm, objects, "port 6379", "placement sharded")
    config = config_of(objects)
    assert {"ring slots", "redis-cluster-port 7000", "sentinel-port 26379", "sentinel-names a,b"} <= set(config), config
    assert len(services_of(objects)) == 5
    for number, service in enumerate(services_of(objects)[2:]):
        arguments = arguments_of(objects, number)
        assert service["spec"]["selector"]["statefulset.kubernetes.io/pod-name"] == value_of(arguments, "--node")
        assert list(service["metadata"]["annotations"].values()) == [value_of(arguments, "--announce")]
    assert_exposed(helm.render(redisCluster={"enabled": True, "port": 6379}), 11211, [6379, 6380])
    helm.refuse("another port", profile="redis", redisCluster={"enabled": True, "port": 6378})
    assert "sentinel-anonymous" not in config
    anonymous = {"enabled": True, "anonymous": True}
    assert "sentinel-anonymous" in config_of(helm.render(sentinel=anonymous))
    helm.refuse("0.5.0", sentinel=anonymous, image={"tag": "0.4.0"})
    helm.refuse("no effect", sentinel={"anonymous": True})
    with_role = {"enabled": True, "replicaRole": True}
    objects = helm.render(profile="redis", sentinel=with_role)
    assert_exposed(objects, 6379, [26379, 26479])
    assert_settings(helm, objects, "port 6379")
    assert "sentinel-replica-port 26479" in config_of(objects)
    helm.refuse("0.6.0", sentinel=with_role, image={"tag": "0.5.0"})
    helm.refuse("no effect", sentinel={"replicaRole": True})
    helm.refuse("0.4.0", sentinel={"enabled": True}, image={"tag": "0.3.0"})
    helm.refuse("no effect", announce={"domain": "example.com"})


if __name__ == "__main__":
    tell(__doc__, [redis_profile, redis_cluster_profile, redis_ports])
