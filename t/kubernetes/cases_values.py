"""t/kubernetes/cases_values.py: values that cannot change in place, each pod's own configuration, the password and assigned users."""

import json
import re
import subprocess

import yaml

import api
import resp
from cases_basics import Application, crash
from harness import CHART, DURABLE, IMAGE, VERSION, case, old_chart, wait_for
from releases import changed, is_ready

KEYS = 500
STEPS_SECONDS = 600
PASSWORD = " hunter2: #'\"$(a)\\é"
ASSIGNED = 1000680000  # a user and group as OpenShift assigns them


def refresh_files(space):
    """A changed annotation makes the kubelet update a pod's volumes at once."""
    for pod in space.list("pods"):
        note = {"annotations": {"refreshed": pod["metadata"]["resourceVersion"]}}
        api.call("PATCH", api.path("pods", space.name, pod["metadata"]["name"]), {"metadata": note}, tolerate=[404])


def follow(release, changes, way=0):
    """CHANGES are refused before Helm makes a revision. Runs block number WAY of the printed commands."""
    space = release.space
    revisions = len(space.list("secrets", "owner=helm"))
    refusal = release.upgrade(changes, check=False, wait=False)
    assert refusal.status != 0 and len(space.list("secrets", "owner=helm")) == revisions, refusal.all
    values = changed(release.values, changes)
    (space.directory / "values.json").write_text(json.dumps(values))
    steps = re.findall(r"(?m)(?:^    .*\n)+", refusal.errors)[way].replace("CHART", str(CHART)).replace("VALUES", "-f values.json")
    steps = steps.replace("ringctl placement sharded", "ringctl placement sharded --yes")
    done = subprocess.run(["bash", "-xc", steps], cwd=space.directory, stdin=subprocess.DEVNULL, stdout=space.log_file, stderr=subprocess.STDOUT,
                          timeout=STEPS_SECONDS, check=False)
    assert done.returncode == 0, steps
    refresh_files(space)
    release.values, release.service = values, None
    release.settle()


def claims(space):
    return [(claim["spec"].get("storageClassName"), claim["spec"]["resources"]["requests"]["storage"]) for claim in space.list("persistentvolumeclaims")]


def is_durable(release):
    return "durability: in effect" in release.ringctl("status")


@case(seconds=100)
def add_and_expand_volumes(space):
    release = space.release().install()
    space.apply({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "growing"},
                 "provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": True})
    with release.load():
        follow(release, DURABLE | {"persistence.storageClass": "growing"})
        wait_for(lambda: is_durable(release), "durability")
        follow(release, {"persistence.size": "1.5Gi"})
    assert claims(space) == [("growing", "1536Mi")] * 3 and is_durable(release), claims(space)
    assert "set aside" not in space.logs()


@case(seconds=100)
def replace_volumes(space):
    release = space.release(DURABLE).install()
    with release.load():
        follow(release, {"persistence.storageClass": "other", "persistence.size": "500M"})
    volumes = [volume for volume in api.call("GET", api.path("persistentvolumes"))["items"] if volume["spec"]["claimRef"]["namespace"] == space.name]
    assert sorted(volume["status"]["phase"] for volume in volumes) == ["Bound"] * 3 + ["Released"] * 3, volumes
    assert claims(space) == [("other", "500M")] * 3 and is_durable(release), claims(space)


@case(seconds=60)
def remove_volumes(space):
    release = space.release(DURABLE | {"nodes": 1}).install()
    release.fill(KEYS)
    follow(release, {"persistence.durable": ""})
    assert release.missing() == 0
    follow(release, {"persistence.enabled": False, "persistence.items": False})
    assert not claims(space) and not is_durable(release)


@case(seconds=90)
def change_profile(space):
    release = space.release(DURABLE | {"nodes": 1}).install()
    release.fill(KEYS)
    follow(release, {"profile": "redis"})
    new = space.release(release.values, name="ringcache-new")
    new.filled = release.filled
    assert new.address()[1] == 6379 and new.missing() == 0
    follow(release, {"ring": "slots"}, way=1)
    assert release.missing() == KEYS and new.missing() == 0


@case("on", "off", seconds=130)
def turn_tls(space, wanted):
    release = space.release().secure(tls=wanted == "off", users=False).install()
    release.fill(KEYS)
    if wanted == "on":
        follow(release.secure(users=False), {})
    else:
        follow(release, {"tls.enabled": False, "tls.existingSecret": ""})
        release.tls = None
    assert release.missing() == 0


@case(seconds=160)
def change_ca_and_secret(space):
    release = space.release().secure(users=False).install()
    release.fill(KEYS)
    other = space.release({"fullnameOverride": release.fullname}, name="other").secure(users=False)
    follow(release, {"tls.existingSecret": other.values["tls"]["existingSecret"]})
    release.tls = other.tls
    space.secret("own", {"secret": "another secret of the cluster"})
    follow(release, {"clusterSecret": "own"})
    assert release.missing() == 0


@case("rendered", "old_rendered", "old_helm", seconds=80)
def failed_upgrade(space, variant):
    """Kubernetes rejects the StatefulSet, and accepts the other objects."""
    chart = old_chart() if variant.startswith("old_") else CHART
    space.secret("own", {"secret": "the secret of the cluster"})
    release = space.release({"clusterSecret": "own", "image.tag": VERSION}, form=variant.removeprefix("old_"), chart=chart).install()
    release.fill(KEYS)
    if release.form == "helm":
        assert "from native to slots" in release.upgrade({"ring": "slots"}, "--reuse-values", chart=CHART, check=False).errors
    with release.load(may_fail=True):
        assert "Forbidden" in release.upgrade(DURABLE | {"memory": 96, "upgradeChecks": False}, chart=CHART, check=False).errors
        refresh_files(space)
        release.keep_down(2, kill=False)
        release.let_up(2)
        release.settle()
        crash(release, 1)
    for number in range(3):
        with release.memcached(number) as client:
            assert client.stats("settings")["maxbytes"] == str(64 << 20)
    assert "durab" not in release.ringctl("status") and release.missing() == 0


def start_sidecar(space):
    deployment = yaml.safe_load(re.sub(r"(?m)^( *)# auth: ", r"\1", (CHART / "examples/sidecar.yaml").read_text()))
    pod = deployment["spec"]["template"]["spec"]
    pod["securityContext"].update(runAsUser=ASSIGNED, fsGroup=ASSIGNED)
    pod["containers"][0].update(image=IMAGE, command=["sleep", "infinity"])
    pod["initContainers"][0].update(image=IMAGE)
    space.apply(deployment)
    return Application(wait_for(lambda: list(filter(is_ready, space.list("pods", "app=app"))), "the application's pod")[0])


def serves(client, password):
    with client:
        assert client.call("GET", "filled:0").startswith("NOAUTH")
        return client.call("AUTH", password.encode()) == "OK" and client.call("SET", "probe", "1") == "OK"


@case(seconds=130)
def password_and_assigned_user(space):
    """A running release gets a password, another user and more containers, all at the restricted level."""
    def clients():
        return [application.redis(), *(resp.Resp(*reversed(release.address(number))) for number in range(3))]

    space.restrict()
    release = space.release(DURABLE | {"sidecars.enabled": True, "nodes": 4}).install()
    release.fill(KEYS)
    space.secret("ringcache-password", {"password": PASSWORD + "\n"})
    release.upgrade({"auth.existingSecret": "ringcache-password", "extraArgs": ["--http=*:9150"], "commonLabels": {"team": 7},
                     "memory": "0.1Gi", "nodes": 3, "podSecurityContext": {"runAsUser": ASSIGNED, "runAsGroup": None, "fsGroup": ASSIGNED},
                     "initContainers": [{"name": "first", "command": ["ls"]}], "backup": {"enabled": True, "resources": {"requests": {"cpu": "10m"}}}})
    release.login = ("default", PASSWORD)
    assert release.missing() == 0 and "hunter2" not in json.dumps(release.pods())
    release.memcached().close()
    space.kubectl("create", "job", "--from=cronjob/ringcache-backup", "first")
    application = start_sidecar(space)
    assert "saved %d items" % KEYS in space.wait_job("first")
    assert all(serves(client, PASSWORD) for client in clients())
    assert "memcached_current_items" in space.kubectl("get", "--raw", api.path("pods", space.name, "ringcache-0:9150") + "/proxy/metrics")

    space.secret("ringcache-password", {"password": ""})
    refresh_files(space)
    wait_for(lambda: "keeping the current ones" in release.logs(0), "a rejected password")
    node = release.pod(0)["spec"]["containers"][0]
    space.kubectl("exec", "ringcache-0", "--", *node["readinessProbe"]["exec"]["command"])
    hook = [word.replace("prepare-stop", "prepare-stop --dry-run") for word in node["lifecycle"]["preStop"]["exec"]["command"]]
    assert "can stop safely" in space.kubectl("exec", "ringcache-0", "--", *hook)

    space.secret("ringcache-password", {"password": "second"})
    refresh_files(space)
    wait_for(lambda: all(serves(client, "second") for client in clients()), "the new password")
    assert not any(serves(client, PASSWORD) for client in clients()) and "hunter2" not in space.logs()
    assert {pod["status"]["containerStatuses"][0]["restartCount"] for pod in release.pods().values()} == {0}


@case(seconds=15)
def values_survive_reuse(space):
    """Helm stores the digits of --set as a number, and the API omits no empty class. No node needs to run for that."""
    release = space.release({"nodes": 1, "resources.requests.cpu": "999", "persistence": {"enabled": True, "storageClass": "-"}})
    release.install("--set=auth.password=1234", wait=False)
    release.upgrade({"memory": 96}, "--reuse-values", wait=False)
    assert space.get("secrets", "ringcache-password")["data"] == {"password": "MTIzNA=="}
    assert "in quotes" in release.upgrade({"auth.password": 4321}, "--reuse-values", check=False).errors
    assert 'from "-" to ""' in release.upgrade({"persistence.storageClass": ""}, "--reuse-values", check=False).errors
