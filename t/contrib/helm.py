#!/usr/bin/python3
"""contrib/helm/ringcache: what the chart makes of values, and that the server takes the options of its pods.

    helm.py [--only NAME]

It asks no cluster: `helm template` prints what would be there. The scripts helm_*.py use these helpers for other subjects.
"""

import base64
import contextlib
import json
import os
import re
import shutil
import sys
import tempfile

import yaml

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib

CHART = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "contrib", "helm", "ringcache")
ODD = "--pidfile=it's \"a\": {b} #c \\ é <&>"


class Helm:
    """The program, with a home of its own, so that it knows no cluster."""

    def __init__(self, directory, chart=CHART):
        self.directory = directory
        self.chart = chart
        self.values = os.path.join(directory, "values.json")
        self.environment = {"PATH": os.environ["PATH"], "HOME": directory, "KUBECONFIG": os.path.join(directory, "none")}

    def run(self, *arguments, **values):
        """Its status, and what it says of a release with VALUES."""
        with open(self.values, "w", encoding="utf-8") as f:
            json.dump(values, f)
        return testlib.run(*arguments, self.chart, "--values=" + self.values, program=shutil.which("helm"), env=self.environment)

    def render(self, *options, release="cache", **values):
        """The objects of the release by their kinds, as texts. Where there are two of a kind, the text has both."""
        status, text = self.run("template", "--namespace=shop", *options, release, **values)
        assert status == 0, text
        objects = {}
        for one in re.split(r"(?m)^---\n", text):
            kind = re.search(r"(?m)^kind: (\w+)$", one)
            if kind:
                objects[kind.group(1)] = objects.get(kind.group(1), "") + one
        return objects

    def refuse(self, *words, **values):
        """The values are refused with a message that has all WORDS."""
        status, text = self.run("template", "cache", **values)
        assert status != 0 and all(word in text for word in words), (values, text)


def parsed(objects, kind):
    """Of two objects of a kind, the last one."""
    return yaml.safe_load(objects[kind])


def pod_of(objects):
    return parsed(objects, "StatefulSet")["spec"]["template"]


def container_of(objects):
    return pod_of(objects)["spec"]["containers"][0]


def services_of(objects):
    """Those with a client port."""
    services = [yaml.safe_load("apiVersion:" + text) for text in objects["Service"].split("\napiVersion:")[1:]]
    return [service for service in services if not service["metadata"]["name"].endswith("-seed")]


def files_of(objects):
    """The files that kubelet makes of the pod's annotations."""
    pod = pod_of(objects)
    items, = [source["downwardAPI"]["items"] for source in pod["spec"]["volumes"][0]["projected"]["sources"] if "downwardAPI" in source]
    return {item["path"]: pod["metadata"]["annotations"].get(item["fieldRef"]["fieldPath"].split("'")[1], "") for item in items}


def config_of(objects):
    return files_of(objects)["ringcached.conf"].splitlines()


def backup_pod_of(objects):
    return parsed(objects, "CronJob")["spec"]["jobTemplate"]["spec"]["template"]


def arguments_of(objects, number=0, zone=""):
    """The command line of pod NUMBER, as Kubernetes makes it."""
    known = {"POD_NAME": "%s-%d" % (parsed(objects, "StatefulSet")["metadata"]["name"], number),
             "PEERS": parsed(objects, "ConfigMap")["data"]["peers"], "ZONE": zone, "POD_IP": "2001:db8::1"}
    defined = {one["name"] for one in container_of(objects)["env"]}
    return [re.sub(r"\$\((\w+)\)", lambda m: known[m[1]] if m[1] in defined else m[0], one) for one in container_of(objects)["args"]]


def value_of(arguments, option):
    value, = [one[len(option) + 1:] for one in arguments if one.startswith(option + "=")]
    return value


def local_arguments(helm, objects):
    """The command line of the first pod, with its files written to the test's directory."""
    files = {"secret": "a secret of 16 bytes or more", "users": "user:password", "password": "hunter2", **files_of(objects)}
    for name, text in files.items():
        with open(os.path.join(helm.directory, name), "w", encoding="utf-8") as f:
            f.write(text.replace("/etc/ringcache", helm.directory).replace("/var/lib/ringcached", helm.directory))
        os.chmod(f.name, 0o600)
    return [one.replace("/etc/ringcache", helm.directory).replace("*:9150", "127.0.0.1:0") for one in arguments_of(objects)]


def memory_needed(*arguments):
    """The steady and the peak figure of --check-config, in MiB."""
    status, said = testlib.run(*arguments, "-u", "root", "--check-config")
    assert status == 0, said
    return map(int, re.search(r"memory: (\d+) MiB when full, and at most (\d+) MiB", said).groups())


def assert_taken(helm, objects, nodes, port=11211):
    """Each of the pods is in the list, and the server gets past all options: it refuses nothing but a name that the test adds."""
    listed = value_of(arguments_of(objects), "--peers").split(",")
    assert len(listed) == nodes, listed
    for number, place in list(enumerate(listed))[::max(1, nodes // 5)]:
        name = value_of(arguments_of(objects, number), "--node")
        assert place == "%s=%s.%s.shop.svc" % (name, name, parsed(objects, "StatefulSet")["spec"]["serviceName"]), place
    assert value_of(arguments_of(objects), "--join").endswith(":%d" % port)
    status, said = testlib.run(*local_arguments(helm, objects), "--node=nobody", "-u", "root", "-l", "127.0.0.1", "-p", str(testlib.free_ports(1)[0]))
    assert status != 0 and said.strip().endswith("--node nobody is not listed in --peers"), (status, said)


# ---------------------------------------------------------------- stories

def as_it_comes(helm, chance):
    objects = helm.render()
    assert set(objects) == {"ConfigMap", "NetworkPolicy", "PodDisruptionBudget", "Service", "ServiceAccount", "StatefulSet",
                            "Job", "Role", "RoleBinding"}, objects.keys()
    assert_taken(helm, objects, 3)
    assert "publishNotReadyAddresses: true" in objects["Service"] and "podManagementPolicy: Parallel" in objects["StatefulSet"]
    assert container_of(objects)["readinessProbe"]["exec"]["command"][::2] == ["ringctl", "ready"]
    assert {"name": "RINGCACHED_READINESS", "value": "strict"} in container_of(objects)["env"]
    assert not any(one.startswith("--http") for one in arguments_of(objects))
    assert container_of(objects)["resources"] == {"requests": {"cpu": "500m", "memory": "1536Mi"}, "limits": {"memory": "2810Mi"}}


def limit_is_the_peak(helm, chance):
    journal = {"enabled": True, "items": True, "size": "64Gi"}
    for values in ({}, {"memory": 16}, {"memory": 101, "threads": 1}, {"memory": 256, "scripts": True}, {"memory": 16777216},
                   {"memory": 70001}, {"nodes": 1, "replicas": 0}, {"threads": 64, "persistence": journal}, {"image": {"tag": "0.2.0"}},
                   {"memory": chance.randrange(64, 16384), "threads": chance.randrange(1, 65), "scripts": True, "persistence": journal},
                   {"extraArgs": ["-c", "4096", "-t8", "--replication-backlog=1g", "-L"]},
                   {"config": "CONN_LIMIT = '5000'  # -c 9\n# threads 9\nscripts yes\nscript-memory 100\r\n-m 1.5g"},
                   {"config": "conn-limit 5000\nenable-largepages no", "extraArgs": ["--conn-limit", "301", "--scripts", "--script-memory=2048k"]},
                   {"scripts": True, "extraArgs": ["--no-scripts", "-C", "--memory-file=" + os.path.join(helm.directory, "items")]},
                   {"memory": 101, "region": {"name": "west"}}, {"config": "region west", "extraArgs": ["--region-backlog=1g"]},
                   {"scripts": True, "config": "scripts off"}, {"profile": "redis", "memory": 5000, "config": "conn-limit 500"},
                   {"persistence": {**journal, "durable": "always"}}, {"profile": "redis", "config": "conn-limit 500\nmemory-ceiling 3g"},
                   {"profile": "redis", "persistence": journal, "extraArgs": ["--no-scripts", "-c", "500"]}):
        objects = helm.render(**values)
        steady, peak = memory_needed(*local_arguments(helm, objects))
        request = max(steady, values.get("memory", 1024) * 5 // 4 + 256)
        resources = container_of(objects)["resources"]
        assert (resources["requests"]["memory"], resources["limits"]["memory"]) == ("%dMi" % request, "%dMi" % peak), (values, resources, steady, peak)

    # Kubernetes refuses a limit below the request.
    resources = container_of(helm.render(memory=8192, extraArgs=["-m", "64"]))["resources"]
    assert resources["limits"]["memory"] == resources["requests"]["memory"], resources
    own = {"limits": {"memory": "1Gi"}}
    assert container_of(helm.render(resources=own, scripts=True))["resources"] == own


def scripts_keep_the_default_timeout(helm, chance):
    """An explicit --script-timeout would count the time that a script waits for other nodes."""
    assert not re.search("script.timeout", "".join(helm.render(scripts=True).values()))


def all_that_can_be_said(helm, chance):
    """What users write stands in the objects as they have written it."""
    objects = helm.render(
        release="ringcache", nodes=256, memory=16777216, replicas=8, threads=64, extraArgs=["-c", "512", "-o", "idle_timeout=5min", ODD],
        image={"repository": "registry.example:5000/ringcached", "tag": "1.0"}, imagePullSecrets=["0123"], clusterSecret="0777",
        passwords={"existingSecret": "true", "key": "users.txt"}, persistence={"enabled": True, "storageClass": "1e3", "size": "1Gi"},
        service={"type": "LoadBalancer", "annotations": {"internal": "true"}}, networkPolicy={"clients": [{"podSelector": {"matchLabels": {"a": "1"}}}]},
        resources={"limits": {"memory": "20Ti"}}, nodeSelector={"disk": "no"}, tolerations=[{"key": "cache", "operator": "Exists"}],
        affinity={"nodeAffinity": {}}, podAnnotations={"build": "0123"})
    assert_taken(helm, objects, 256)
    assert arguments_of(objects)[-5:] == ["-c", "512", "-o", "idle_timeout=5min", ODD]
    assert "Secret" not in objects and "pod-secret" not in objects["Job"]
    for text in ('image: "registry.example:5000/ringcached:1.0"', '- name: "0123"', 'name: "0777"', 'name: "true"', 'key: "users.txt"',
                 'storageClassName: "1e3"', "memory: 20Ti", 'disk: "no"', "key: cache", "nodeAffinity: {}", 'build: "0123"'):
        assert text in objects["StatefulSet"], (text, objects["StatefulSet"])
    assert "type: LoadBalancer" in objects["Service"] and 'internal: "true"' in objects["Service"], objects["Service"]
    assert 'a: "1"' in objects["NetworkPolicy"], objects["NetworkPolicy"]


def metrics(helm, chance):
    """With metrics the probes ask there, and whoever may scrape reaches the port; without, nothing is left of it."""
    assert "9150" not in "".join(helm.render().values())
    objects = helm.render(metrics={"enabled": True}, networkPolicy={"scrapers": [{"podSelector": {"matchLabels": {"b": "2"}}}]})
    assert_taken(helm, objects, 3)
    for text in ("containerPort: 9150", "path: /readyz", "path: /healthz"):
        assert text in objects["StatefulSet"], (text, objects["StatefulSet"])
    assert "port: 9150" in objects["NetworkPolicy"] and 'b: "2"' in objects["NetworkPolicy"], objects["NetworkPolicy"]


def probes(helm, chance):
    own = {"exec": {"command": ["ls"]}}
    objects = helm.render(startupProbe={"enabled": False}, livenessProbe={"periodSeconds": 7, **own}, customReadinessProbe=own, minReadySeconds=4)
    container = container_of(objects)
    assert "startupProbe" not in container and container["readinessProbe"] == own
    assert container["livenessProbe"] == dict(own, periodSeconds=7, timeoutSeconds=5, failureThreshold=6, terminationGracePeriodSeconds=30)
    assert parsed(objects, "StatefulSet")["spec"]["minReadySeconds"] == 4
    assert "!= 8" in container_of(helm.render(image={"tag": "0.4.0"}))["readinessProbe"]["exec"]["command"][-1]
    variables = container_of(helm.render(env={"RINGCACHED_READINESS": "off"}))["env"]
    assert [one["value"] for one in variables if one["name"] == "RINGCACHED_READINESS"] == ["off"]
    helm.refuse("witness", config="witness")


def pods_stay_as_they_are(helm, chance):
    """Another number of nodes changes nothing in the pods, so that Kubernetes restarts none."""
    few, many = [re.sub(r"(?m)^  replicas: .*", "", helm.render(nodes=n)["StatefulSet"]) for n in (3, 5)]
    assert few == many


def as_a_dependency(helm, chance):
    parent = os.path.join(helm.directory, "shop")
    shutil.copytree(CHART, os.path.join(parent, "charts", "ringcache"), copy_function=shutil.copyfile)
    with open(os.path.join(parent, "Chart.yaml"), "w", encoding="ascii") as f:
        json.dump({"apiVersion": "v2", "name": "shop", "version": "1.0.0",
                   "dependencies": [{"name": "ringcache", "version": "*", "condition": "ringcache.enabled"}]}, f)
    shop = Helm(helm.directory, parent)
    assert_taken(helm, shop.render(ringcache={"enabled": True, "nodes": 4}), 4)
    assert not shop.render(ringcache={"enabled": False})


def digits_stay_text(helm, chance):
    objects = helm.render("--namespace=1234", fullnameOverride="no", image={"tag": 20260101}, podLabels={"build": 20260101, "canary": True},
                          podAnnotations={"port": 9150}, nodeSelector={"rack": 7}, priorityClassName=1000)
    pod = pod_of(objects)
    assert container_of(objects)["image"] == "ringcached:20260101" and pod["spec"]["priorityClassName"] == "1000"
    assert pod["metadata"]["labels"].items() >= {"build": "20260101", "canary": "true"}.items()
    assert pod["metadata"]["annotations"]["port"] == "9150" and pod["spec"]["nodeSelector"] == {"rack": "7"}
    for kind in objects:
        metadata = parsed(objects, kind)["metadata"]
        assert metadata["namespace"] == "1234" and metadata["name"].split("-")[0] == "no", (kind, metadata)


def only_configuration_restarts_pods(helm, chance):
    """Two runs of `helm template` do not differ."""
    assert helm.render(sidecars={"enabled": True}) == helm.render(sidecars={"enabled": True})
    assert helm.render(clusterSecret="mine") == helm.render(clusterSecret="mine")
    pods = [pod_of(helm.render(**values)) for values in ({}, {"threads": 2}, {"config": "conn-limit 4096"})]
    assert pods[0] != pods[1] != pods[2] != pods[0]


def cert_manager(helm, chance):
    issuer = {"name": "my-ca", "kind": "ClusterIssuer"}
    tls = {"enabled": True, "certManager": {"issuerRef": issuer, "dnsNames": ["cache.example.org"]}}
    objects = helm.render(tls=tls, metrics={"enabled": True})
    spec = parsed(objects, "Certificate")["spec"]
    assert spec["issuerRef"] == issuer and {"server auth", "client auth"} <= set(spec["usages"])
    assert {"*.cache-ringcache-nodes.shop.svc", "cache-ringcache.shop.svc", "cache.example.org"} <= set(spec["dnsNames"])
    assert 'name: "%s"' % spec["secretName"] in objects["StatefulSet"]
    for objects in (objects, helm.render(extraArgs=["-Z"], metrics={"enabled": True})):
        assert container_of(objects)["livenessProbe"]["httpGet"]["scheme"] == "HTTPS"
    assert "httpGet" not in helm.render(tls={**tls, "requireClientCertificate": True}, metrics={"enabled": True})["StatefulSet"]
    for line, has_http_probes in (("ssl_verify_mode 2", False), ("SSL-VERIFY-MODE = '3'", False), ("# ssl_verify_mode 2", True)):
        objects = helm.render(tls=tls, config="conn-limit 200\n" + line, metrics={"enabled": True})
        assert ("httpGet" in objects["StatefulSet"]) == has_http_probes, line


def values_of_release_0_2(helm, chance):
    """`helm upgrade --reuse-values` replaces the chart's defaults with those of the earlier chart, and may keep its image."""
    chart = os.path.join(helm.directory, "reused")
    shutil.copytree(CHART, chart, copy_function=shutil.copyfile)
    shutil.copyfile(os.path.join(os.path.dirname(os.path.abspath(__file__)), "values-0.2.0.yaml"), os.path.join(chart, "values.yaml"))
    reused = Helm(helm.directory, chart)
    assert reused.render()["StatefulSet"] == helm.render()["StatefulSet"]
    assert "enable-ssl" in reused.render(tls={"enabled": True, "existingSecret": "mine"})["StatefulSet"]
    assert arguments_of(reused.render(image={"tag": "0.2.0"}, passwords={"existingSecret": "mine"}))[3:] == [
        "--memory-limit=1024", "--threads=4", "--no-pin", "--replicas=1", "--secret=/etc/ringcache/secret",
        "--state-dir=/var/lib/ringcached", "--auth-file=/etc/ringcache/users"]


def wrong_values(helm, chance):
    helm.refuse("nodes", nodes=-1)
    helm.refuse("memory", memory="lots")
    helm.refuse("memroy", memroy=1024)
    helm.refuse("passwords", "secret", passwords={"secret": "users"})
    helm.refuse("extraArgs", extraArgs="-v")
    helm.refuse("exactly one of tls.existingSecret", tls={"enabled": True})
    helm.refuse("without tls.enabled", tls={"existingSecret": "mine"})
    helm.refuse("only one of", users={"existingSecret": "a"}, passwords={"existingSecret": "b"})
    helm.refuse("set tls.enabled", config="threads 2\nENABLE_SSL")
    helm.refuse("0.3.0 or later", image={"tag": "0.2.0"}, config="threads 2")
    helm.refuse("requires persistence.enabled", persistence={"items": True, "size": "5Gi"})
    helm.refuse("16Mi is smaller", "4608Mi", persistence={"enabled": True, "items": True})
    helm.refuse("1G is smaller", persistence={"enabled": True, "items": True, "size": "1G"})
    helm.refuse("without persistence.items", persistence={"enabled": True, "sync": "always"})
    helm.refuse("podLabels", podLabels={"app.kubernetes.io/name": "other"})
    helm.refuse("too long for a node", "fullnameOverride", fullnameOverride="a" * 53)


def no_complaints(helm, chance):
    for values in ({}, {"nodes": 1, "replicas": 0, "persistence": {"enabled": True}, "metrics": {"enabled": True}}):
        status, text = helm.run("lint", "--strict", **values)
        assert status == 0, text


def sidecars(helm, chance):
    """The example fits what the chart provides."""
    with open(os.path.join(CHART, "examples", "sidecar.yaml"), encoding="utf-8") as f:
        pod = yaml.safe_load(f)["spec"]["template"]
    objects = helm.render(release="ringcache", sidecars={"enabled": True}, rbac={"create": False})
    rule = parsed(objects, "NetworkPolicy")["spec"]["ingress"][-1]
    assert rule["ports"] == [{"port": 21211}, {"port": "peers"}]
    assert rule["from"][0]["podSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()
    assert parsed(objects, "Secret")["metadata"]["name"] == pod["spec"]["volumes"][0]["secret"]["secretName"]
    full, derived = map(base64.b64decode, re.findall(r'(?m)^  secret: "(.*)"$', objects["Secret"]))
    with tempfile.NamedTemporaryFile(buffering=0) as secret:
        secret.write(full)
        assert testlib.run("-S", secret.name, "sidecar-secret", program=testlib.ringctl_path()) == (0, derived.decode() + "\n")
        arguments = [one.replace("$(NAMESPACE)", "shop") for one in pod["spec"]["initContainers"][0]["args"]]
        steady, peak = memory_needed(*arguments, "--secret=" + secret.name)
    resources = pod["spec"]["initContainers"][0]["resources"]
    assert resources["limits"]["memory"] == "%dMi" % peak and int(resources["requests"]["memory"].removesuffix("Mi")) >= steady, (resources, steady, peak)
    helm.refuse("sidecars.enabled", sidecars={"enabled": True}, passwords={"existingSecret": "passwords"})


def pools(helm, chance):
    objects = helm.render(compress=True, pools={
        "default": {"jitter": "5%"}, "removed": None,
        "sessions": {"prefix": "a b,+%;#\n:", "min": "20%", "max": "512m", "eviction": "noeviction", "ttl": 2592000, "compress": False}})
    assert_taken(helm, objects, 3)
    lines = [line for line in config_of(objects) if line.startswith(("pool", "compress"))]
    assert lines == ["compress", "pool default,jitter=5%",
                     "pool sessions,compress=no,eviction=noeviction,max=512m,min=20%,prefix=a%20b%2C%2B%25%3B%23%0A:,ttl=2592000s"], lines
    helm.refuse("pools.pages", "prefix", pools={"pages": {"max": "10%"}})
    helm.refuse("maximum", pools={"pages": {"prefix": "p", "maximum": "10%"}})
    helm.refuse("0.3.0", compress=True, image={"tag": "0.2.0"})


def regions(helm, chance):
    pages = {"prefix": "page:", "share": "deletes", "follow": ["east", "south"], "max-stale": 60, "redelete": "10s"}
    remotes = {"east": {"servers": ["e0.example.com", "[2001:db8::1]", "e2:7"], "loginSecret": "login", "caSecret": "ca", "clientCertSecret": "own",
                        "tlsName": "east"}, "south": {"servers": ["s0"], "tls": False}}
    west = {"name": "west", "backlog": 200, "remotes": remotes}
    objects = helm.render(region=west, announce={"domain": "west.example.com"},
                          pools={"pages": pages, "sessions": {"prefix": "s:", "share": "values", "follow": "east", "max-stale": False}})
    lines = config_of(objects)
    assert [line.replace("/etc/ringcache/remotes/", "") for line in lines if line.startswith(("region", "remote", "pool"))] == [
        "region west", "region-backlog 200",
        "remote east servers=e0.example.com:11211,[2001:db8::1]:11211,e2:7 user=east/login ca=east/ca.crt cert=east/tls.crt key=east/tls.key tls-name=east",
        "remote south servers=s0:11211 tls=no",
        "pool pages,follow=east+south,max-stale=60s,prefix=page:,redelete=10s,share=deletes",
        "pool sessions,follow=east,max-stale=off,prefix=s:,share=values"], lines
    assert [one["metadata"]["name"] for one in services_of(objects)[2:]] == ["cache-ringcache-%d" % pod for pod in range(3)]

    # The server finds each file where the volume has it.
    with open(testlib.certificate(), encoding="ascii") as f:
        pem = f.read()
    contents = {"login": {"login": "user:password"}, "ca": {"ca.crt": pem}, "own": {"tls.crt": pem, "tls.key": pem}}
    os.makedirs(os.path.join(helm.directory, "remotes", "east"))
    for source in pod_of(objects)["spec"]["volumes"][0]["projected"]["sources"][2:]:
        for item in source["secret"]["items"]:
            with open(os.path.join(helm.directory, item["path"]), "w", encoding="ascii") as f:
                f.write(contents[source["secret"]["name"]][item["key"]])
    peak = list(memory_needed(*local_arguments(helm, objects)))[1]
    assert container_of(objects)["resources"]["limits"]["memory"] == "%dMi" % peak and peak > 2810 + 200, peak

    shared = {"pools": {"pages": pages}}
    helm.refuse("region.name", **shared)
    helm.refuse("region.remotes.east", region={"name": "west"}, **shared)
    helm.refuse("automatic failover", region=west, nodes=2, **shared)
    helm.refuse("durable", region=west, profile="redis", persistence={"enabled": True, "items": True, "size": "8Gi"}, **shared)
    helm.refuse("0.4.0", region=west, image={"tag": "0.3.0"})


def tell(description, stories):
    arguments = testlib.arguments_of(description)
    if shutil.which("helm") is None:
        testlib.skip("there is no helm")
    with tempfile.TemporaryDirectory(prefix="ringcache-helm-") as directory:
        testlib.tell(stories, arguments, lambda story: contextlib.nullcontext(Helm(directory)))


if __name__ == "__main__":
    tell(__doc__, [as_it_comes, all_that_can_be_said, metrics, probes, pods_stay_as_they_are, wrong_values, no_complaints, as_a_dependency,
                   digits_stay_text, only_configuration_restarts_pods, cert_manager, values_of_release_0_2, sidecars, pools, regions,
                   limit_is_the_peak, scripts_keep_the_default_timeout])
