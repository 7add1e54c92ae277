#!/usr/bin/python3
"""What the chart does with `lookup`. A small server plays the part of Kubernetes.

t/kubernetes/cases_values.py runs the commands that a refusal prints.
"""

import base64
import contextlib
import hashlib
import http.server
import json
import os
import re
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from forms import full_story
from helm import parsed, pod_of, tell

KINDS = {"v1": ["ConfigMap", "PersistentVolumeClaim", "Pod", "Secret", "Service", "ServiceAccount"], "apps/v1": ["StatefulSet"],
         "batch/v1": ["CronJob", "Job"], "networking.k8s.io/v1": ["NetworkPolicy"], "policy/v1": ["PodDisruptionBudget"],
         "rbac.authorization.k8s.io/v1": ["Role", "RoleBinding"]}
TLS = {"enabled": True, "existingSecret": "mine"}
JOURNAL = {"enabled": True, "items": True, "size": "5Gi"}


def answers_of_kubernetes(objects):
    """By their paths: which kinds there are, and the OBJECTS."""
    answers = {"/version": {"major": "1", "minor": "30", "gitVersion": "v1.30.0"}, "/api": {"kind": "APIVersions", "versions": ["v1"]},
               "/apis": {"kind": "APIGroupList", "apiVersion": "v1", "groups": []}}
    for version, kinds in KINDS.items():
        base = ("/apis/" if "/" in version else "/api/") + version
        answers[base] = {"kind": "APIResourceList", "groupVersion": version, "resources": [
            {"name": kind.lower() + "s", "singularName": kind.lower(), "namespaced": True, "kind": kind, "verbs": ["get"]} for kind in kinds]}
        if "/" in version:
            versions = {"groupVersion": version, "version": "v1"}
            answers["/apis"]["groups"].append({"name": version.split("/")[0], "versions": [versions], "preferredVersion": versions})
        for kind in kinds:
            path = "%s/namespaces/shop/%ss" % (base, kind.lower())
            items = [{"apiVersion": version, **one} for one in objects if one["kind"] == kind]
            answers[path] = {"kind": kind + "List", "apiVersion": version, "items": items}
            answers.update({path + "/" + one["metadata"]["name"]: one for one in items})
    return answers


class Kubernetes(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        answer = self.server.answers.get(self.path.split("?")[0])
        text = json.dumps(answer or {"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "NotFound", "code": 404}).encode()
        self.send_response(200 if answer else 404)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *arguments):
        pass


@contextlib.contextmanager
def serving(objects):
    """Yields the options with which `helm template` looks at OBJECTS."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Kubernetes) as server:
        server.answers = answers_of_kubernetes(objects)
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield ["--dry-run=server", "--is-upgrade", "--disable-openapi-validation", "--kube-apiserver=http://127.0.0.1:%d" % server.server_port]
        finally:
            server.shutdown()


def running(helm, *revisions):
    """A pod for each of these values, and then the StatefulSet of the last."""
    pods = []
    for number, values in enumerate(revisions):
        objects = helm.render(**values)
        pods.append({"kind": "Pod", **pod_of(objects)})
        metadata = pods[-1]["metadata"]
        metadata["name"] = metadata["labels"]["statefulset.kubernetes.io/pod-name"] = "cache-ringcache-%d" % number
    return [*pods, parsed(objects, "StatefulSet")]


def secret(name, key, text):
    return {"kind": "Secret", "metadata": {"name": name}, "data": {key: base64.b64encode(text.encode()).decode()}}


def accept(helm, objects, **values):
    with serving(objects) as options:
        return helm.render(*options, **values)


def refuse(helm, objects, *words, **values):
    with serving(objects) as options:
        status, text = helm.run("template", "--namespace=shop", *options, "cache", **values)
    assert status != 0 and all(word in text for word in words), (values, text)
    return text


def secrets_are_kept(helm, chance):
    """An upgrade finds the secret that is there. Another release makes one of its own."""
    first = secret("cache-ringcache", "secret", "what the first release has made")
    old, new = [parsed(accept(helm, [first], release=release), "Secret")["data"]["secret"] for release in ("cache", "other")]
    assert old == first["data"]["secret"] != new and len(base64.b64decode(new)) >= 32, (old, new)
    first["metadata"]["labels"] = {"app.kubernetes.io/managed-by": "ringctl"}
    assert "Secret" not in accept(helm, [first]), "Helm cannot take over the Job's secret"


def new_volumes(helm, chance):
    refuse(helm, running(helm, {}), "persistence.enabled", "--cascade=orphan", "for i in 0 1 2", persistence={**JOURNAL, "durable": "always"})


@full_story
def other_volumes(helm, chance):
    live = running(helm, {"persistence": JOURNAL})
    accept(helm, live, persistence={**JOURNAL, "size": "5120Mi", "durable": "always"})
    refuse(helm, live, "from 5Gi to 6Gi", "patch", persistence={**JOURNAL, "size": "6Gi"})
    refuse(helm, live, "storageClass", "delete pvc state-", persistence={**JOURNAL, "storageClass": "fast"})
    refuse(helm, live, "removes no volumes")
    accept(helm, live[:-1])
    live = running(helm, {"persistence": JOURNAL, "nodes": 1, "profile": "redis"})
    refuse(helm, live, "ringctl backup", persistence={**JOURNAL, "size": "4Gi"}, nodes=1, profile="redis")
    refuse(helm, live, "durable=disabled", persistence={**JOURNAL, "items": False}, nodes=1, profile="redis")
    claim = parsed(helm.render(backup={"enabled": True}), "PersistentVolumeClaim")
    accept(helm, [claim], backup={"enabled": True})
    refuse(helm, [claim], "backup.existingClaim", backup={"enabled": True, "size": "1Gi"})


@full_story
def failed_steps_delete_nothing(helm, chance):
    """The printed commands run in a shell without -e, with functions in place of the programs."""
    def deletes(refusal, failing):
        steps = re.search(r"(?m)(^    .*\n)+", refusal)[0]
        functions = "".join('%s() { echo "$*"; [[ $* != *"%s"* ]]; }\n' % (program, failing) for program in ("helm", "kubectl"))
        return re.search("delete (pvc|pod)", subprocess.run(["bash", "-c", functions + steps], capture_output=True, text=True, check=False).stdout)

    live, other = running(helm, {"persistence": JOURNAL}), {**JOURNAL, "storageClass": "fast"}
    for refusal, commands in ((refuse(helm, live, persistence=other), ["rollout", "Retain", "ringctl wait", "ringctl failover"]),
                              (refuse(helm, live), ["rollout"]), (refuse(helm, running(helm, {}), persistence=JOURNAL), ["ringctl wait"])):
        assert deletes(refusal, "no command"), refusal
        for command in ["orphan", "upgrade", *commands]:
            assert not deletes(refusal, command), (command, refusal)
    assert "delete" not in refuse(helm, live, "storageClass", "--set nodes=3", persistence=other, nodes=5)


@full_story
def fixed_values(helm, chance):
    live = running(helm, {})
    for word, values in (("from cache to redis", {"profile": "redis"}), ("from native to slots", {"ring": "slots"}), ("hash-tags", {"config": "hash_tags"}),
                         ("cluster-id", {"extraArgs": ["--cluster-id", "b"]}), ("placement", {"env": {"RINGCACHE_OPT_PLACEMENT": "single"}}),
                         ("empty cache-other", {"nameOverride": "other"}), ("allowPlaintextPeers=true", {"tls": TLS})):
        refuse(helm, live, word, "Nothing was changed", **values)
    accept(helm, live, ring="native", fullnameOverride="cache-ringcache", replicas=2, config="# ring slots", tls={**TLS, "allowPlaintextPeers": True})
    accept(helm, live, ring="slots", upgradeChecks=False)
    refuse(helm, running(helm, {"profile": "redis"}), "from single to sharded", "sharded=true", profile="redis", ring="native")


def one_value_shards(helm, chance):
    pod, statefulset = running(helm, {"profile": "redis"})
    for ring, values, other in ("native", {"sharded": True}, {"ring": "slots"}), ("slots", {"ring": "slots"}, {"sharded": True}):
        refuse(helm, [pod, statefulset], "ringctl placement sharded --ring=" + ring, "ringcache/sharded=" + ring, "0.6.0 or later",
               "three nodes", "a replica", "without sharded and ring", "persistence.enabled", "backup.consistent=true", profile="redis", **values)
        done = [pod, {**statefulset, "metadata": {**statefulset["metadata"], "annotations": {"ringcache/sharded": ring}}}]
        accept(helm, done, profile="redis", **values)
        refuse(helm, done, "sharded on the ring " + ring, profile="redis", **other)
        refuse(helm, done, "sharded=true and ring=" + ring, "ringcache/sharded-", profile="redis")
    refuse(helm, [pod, statefulset], "0.6.0 or later", profile="redis", sharded=True, image={"tag": "0.5.0"})
    refuse(helm, running(helm, {"profile": "redis", "sharded": True}), "from sharded to single", profile="redis")


@full_story
def volumes_keep_groups(helm, chance):
    values = {"profile": "redis", "persistence": JOURNAL}
    assert "persistence.enabled" not in refuse(helm, running(helm, values), "--group=DB", sharded=True, **values)


@full_story
def other_secrets(helm, chance):
    values = {"tls": TLS, "clusterSecret": "a"}
    live = running(helm, values) + [secret("a", "secret", "one"), secret("b", "secret", "one\n"), secret("c", "secret", "two")]
    live += [secret("mine", "ca.crt", "A" * 99), secret("other", "ca.crt", "B" * 99), secret("both", "ca.crt", "A" * 99 + "-" + "B" * 99)]
    accept(helm, live, tls={**TLS, "existingSecret": "both"}, clusterSecret="b")
    refuse(helm, live, "another CA", tls={**TLS, "existingSecret": "other"}, clusterSecret="a")
    refuse(helm, live, "patch secret c", tls=TLS, clusterSecret="c")
    refuse(helm, live, "clusterSecret=a", tls=TLS)
    refuse(helm, live, "turned off in one step", clusterSecret="a")
    refuse(helm, live, "existingSecretPasswordKey to one of: secret", **values, auth={"existingSecret": "a"})


@full_story
def way_back(helm, chance):
    good, bad, statefulset = running(helm, {}, {"profile": "redis-cluster", "tls": TLS, "clusterSecret": "a"})
    accept(helm, [good, bad, statefulset, secret("a", "secret", "one")])
    refuse(helm, [bad, statefulset], "profile")
    accept(helm, [bad, {**statefulset, "status": {"currentRevision": "good", "updateRevision": "bad"}}])


@full_story
def shared_configuration(helm, chance):
    """Pods of chart 0.4.0 have a checksum, and their files are in a ConfigMap."""
    pod, statefulset = running(helm, {"ring": "slots"})
    text = pod["metadata"]["annotations"]["ringcache/config"]
    shared = {"kind": "ConfigMap", "metadata": {"name": "cache-ringcache-nodes"}, "data": {"ringcached.conf": text, "extra.conf": ""}}
    live = [pod, statefulset, shared]
    assert "ringcached.conf" not in accept(helm, live, ring="slots")["ConfigMap"]
    pod["metadata"]["annotations"] = {"checksum/ringcached.conf": hashlib.sha256(text.rstrip().encode()).hexdigest()}
    assert json.dumps(text) in accept(helm, live, ring="slots", memory=64)["ConfigMap"]
    refuse(helm, live, "from slots to native")
    shared["data"]["ringcached.conf"] = "ring native\n"  # as after a failed upgrade
    accept(helm, live, ring="slots")


@full_story
def scaling(helm, chance):
    """Only an upgrade that removes nodes waits for a job."""
    three, five = helm.render(), helm.render(nodes=5)
    assert pod_of(three) == pod_of(five) == pod_of(helm.render(nodes=0))
    assert "ringctl scale 3 " in three["Job"] and "ringcache-scale" in three["NetworkPolicy"]
    live = running(helm, {"nodes": 5})
    assert "pre-upgrade" in accept(helm, live)["Job"] and "pre-upgrade" not in accept(helm, live, nodes=5)["Job"]
    assert "for n in 4 3;" in accept(helm, live, image={"tag": "0.4.0"})["Job"]
    claim = parsed(helm.render(backup={"enabled": True}), "PersistentVolumeClaim") | {"status": {"phase": "Bound"}}
    stopped = accept(helm, [*live, claim], nodes=0, backup={"enabled": True})
    assert "Job" not in stopped and stopped["ConfigMap"] == five["ConfigMap"] and parsed(stopped, "CronJob")["spec"]["suspend"]


if __name__ == "__main__":
    tell(__doc__, [secrets_are_kept, new_volumes, other_volumes, failed_steps_delete_nothing, fixed_values, one_value_shards,
                   volumes_keep_groups, other_secrets, way_back, shared_configuration, scaling])
