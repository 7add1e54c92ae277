#!/usr/bin/python3
"""The values that adapt the chart's pods: placement, accounts, security, labels, additions and the password."""

import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
from forms import full_story
from helm import assert_taken, backup_pod_of, config_of, container_of, local_arguments, memory_needed, parsed, pod_of, tell


def pods_avoid_each_other(helm, chance):
    def affinity(**values):
        return pod_of(helm.render(**values))["spec"]["affinity"]
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": parsed(helm.render(), "StatefulSet")["spec"]["selector"]}
    assert affinity(affinity={"nodeAffinity": {}}) == {
        "nodeAffinity": {}, "podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "podAffinityTerm": term}]}}
    assert affinity(hostAntiAffinity="required") == {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    assert affinity(affinity={"podAntiAffinity": {}}) == {"podAntiAffinity": {}}


def zone_lookup(helm, chance):
    """The init container's script, with a shell function in place of kubectl."""
    objects = helm.render(zones={"enabled": True, "lookupImage": "kubectl"})
    assert {"ServiceAccount", "ClusterRole", "ClusterRoleBinding"} <= set(objects) and "api-token" not in str(container_of(objects))
    assert "include /run/ringcache/zone.conf" in objects["StatefulSet"]
    shell, flags, script = pod_of(objects)["spec"]["initContainers"][0]["command"]
    for kubectl, status, line in (("printf east", 0, "zone east"), (":", 0, ""), ("false", 1, "")):
        got = testlib.run(flags, "kubectl() { %s; }\n%s" % (kubectl, script.replace(">/run/ringcache/zone.conf", "")), program=shutil.which(shell))
        assert (got[0], got[1].strip()) == (status, line), got


def common_values(helm, chance):
    plain = {"backup": {"enabled": True}, "persistence": {"enabled": True}, "auth": {"password": "hunter2"}, "sidecars": {"enabled": True}}
    objects = helm.render(**plain, commonLabels={"team": 7}, commonAnnotations={"owner": "me"}, imagePullSecrets=["a", {"name": "b"}],
                          serviceAccount={"name": "mine"}, podSecurityContext={"runAsUser": 5}, securityContext={"readOnlyRootFilesystem": False})
    for kind in objects:
        metadata = parsed(objects, kind)["metadata"]
        assert metadata["labels"]["team"] == "7" and metadata.get("annotations", {}).get("owner") == "me", kind
    assert 'name: "mine"' in objects["ServiceAccount"]
    for pod in pod_of(objects), backup_pod_of(objects):
        spec = pod["spec"]
        assert pod["metadata"]["labels"]["team"] == "7" and spec["serviceAccountName"] == "mine"
        assert spec["imagePullSecrets"] == [{"name": "a"}, {"name": "b"}]
        assert spec["securityContext"].items() >= {"runAsUser": 5, "runAsNonRoot": True}.items()
        assert spec["containers"][0]["securityContext"].items() >= {"readOnlyRootFilesystem": False, "allowPrivilegeEscalation": False}.items()
    spec = parsed(objects, "StatefulSet")["spec"]
    assert spec["selector"]["matchLabels"] == {"app.kubernetes.io/name": "ringcache", "app.kubernetes.io/instance": "cache"}
    assert spec["volumeClaimTemplates"][0]["metadata"] == {"name": "state"}
    helm.refuse("commonLabels", commonLabels={"app.kubernetes.io/instance": "other"})


def account_can_be_removed(helm, chance):
    """Kubernetes restores a removed serviceAccountName from serviceAccount."""
    for create, name in (True, "cache-ringcache"), (False, "default"):
        spec = pod_of(helm.render(serviceAccount={"create": create}))["spec"]
        assert spec["serviceAccountName"] == spec["serviceAccount"] == name


def defaults_of_an_earlier_chart(helm, chance):
    """As after --reuse-values, with new values on top."""
    old = {"valuesVersion": None, "podSecurityContext": None, "containerSecurityContext": None, "terminationGracePeriodSeconds": 300}
    spec = pod_of(helm.render(**old, stopDelaySeconds=15, extraEnvVarsCM="a", extraEnvVarsSecret="b"))["spec"]
    assert spec["terminationGracePeriodSeconds"] == 86400 and spec["securityContext"]["fsGroup"] == 11211
    assert spec["containers"][0]["securityContext"]["capabilities"] == {"drop": ["ALL"]}
    assert pod_of(helm.render(terminationGracePeriodSeconds=300))["spec"]["terminationGracePeriodSeconds"] == 300


def pinned_image_and_no_class(helm, chance):
    digest = "sha256:" + "0" * 64
    objects = helm.render(image={"registry": "example.org", "tag": "9.9", "digest": digest},
                          persistence={"enabled": True, "storageClass": "-"}, backup={"enabled": True, "storageClass": "-"})
    assert {pod["spec"]["containers"][0]["image"] for pod in (pod_of(objects), backup_pod_of(objects))} == {"example.org/ringcached:9.9@" + digest}
    for claim in parsed(objects, "StatefulSet")["spec"]["volumeClaimTemplates"][0], parsed(objects, "PersistentVolumeClaim"):
        assert claim["spec"]["storageClassName"] == ""


@full_story
def assigned_users(helm, chance):
    def ids(*options, **values):
        spec = pod_of(helm.render(*options, **values))["spec"]
        assert spec["volumes"][0]["projected"]["defaultMode"] == (0o440 if "fsGroup" in spec["securityContext"] else 0o444)
        return {spec["securityContext"].get(key) for key in keys}

    keys, openshift = ("runAsUser", "runAsGroup", "fsGroup"), "--api-versions=security.openshift.io/v1"
    mode = "--set=global.compatibility.openshift.adaptSecurityContext="
    assert ids() == ids(openshift, mode + "disabled") == {11211}
    assert ids(openshift) == ids(mode + "force") == {None}
    for context in dict.fromkeys(keys), {"enabled": False}, None:
        assert ids(podSecurityContext=context) == {None}, context


@full_story
def additions(helm, chance):
    mount, volume = {"name": "more", "mountPath": "/more"}, {"name": "more", "emptyDir": {}}
    field = {"name": "HOST", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}
    objects = helm.render(
        zones={"enabled": True, "lookupImage": "kubectl"}, initContainers=[{"name": "a"}], extraContainers=[{"name": "c", "image": "other"}],
        extraInitContainers=[{"name": "b", "securityContext": {"runAsUser": 20000000}}], extraVolumes=[volume], extraVolumeMounts=[mount],
        extraEnvVars=[field], env={"RINGCACHE_OPT_CONN_LIMIT": 5024}, topologySpreadConstraints=[{"topologyKey": "rack", "maxSkew": 2}])
    spec = pod_of(objects)["spec"]
    (_, a, b), (node, c) = spec["initContainers"], spec["containers"]
    assert (a["image"], c["image"]) == (node["image"], "other")
    assert a["securityContext"] == c["securityContext"] == node["securityContext"] and b["securityContext"] == {"runAsUser": 20000000}
    assert volume in spec["volumes"] and mount in node["volumeMounts"]
    assert node["env"][-2:] == [field, {"name": "RINGCACHE_OPT_CONN_LIMIT", "value": "5024"}]
    _, peak = memory_needed(*local_arguments(helm, helm.render()), "--conn-limit=5024")
    assert node["resources"]["limits"]["memory"] == "%dMi" % peak, (node["resources"], peak)
    spread, = spec["topologySpreadConstraints"]
    assert spread["maxSkew"] == 2 and spread["labelSelector"] == parsed(objects, "StatefulSet")["spec"]["selector"]
    assert spec["shareProcessNamespace"] is True
    for values, shares in (({"initContainers": [{"name": "a"}]}, False), ({"initContainers": [{"name": "a", "restartPolicy": "Always"}]}, True),
                           ({"extraContainers": [{"name": "c"}], "shareProcessNamespace": False}, False), ({"shareProcessNamespace": True}, True)):
        assert pod_of(helm.render(**values))["spec"].get("shareProcessNamespace", False) == shares, values


@full_story
def password(helm, chance):
    first, second = helm.render(auth={"password": "hunter2"}), helm.render("--set=auth.password=1234")
    helm.refuse("in quotes", auth={"password": 1234})
    assert first["StatefulSet"] == second["StatefulSet"] and "hunter2" not in "".join(first.values())
    assert "password-file /etc/ringcache/password" in config_of(first)
    assert_taken(helm, first, 3)
    helm.refuse("auth.existingSecret", auth={"enabled": True})
    helm.refuse("only one of", auth={"existingSecret": "a"}, users={"existingSecret": "b"})
    helm.refuse("0.5.0", auth={"existingSecret": "a"}, image={"tag": "0.4.0"})


if __name__ == "__main__":
    tell(__doc__, [pods_avoid_each_other, zone_lookup, common_values, account_can_be_removed, defaults_of_an_earlier_chart,
                   pinned_image_and_no_class, assigned_users, additions, password])
