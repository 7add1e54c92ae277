"""t/kubernetes/cases_gitops.py: the chart with Flux, Argo CD and a service mesh, and with volumes that bind only for a pod."""

import contextlib
import re

import argo
import machine
import mesh
from cases_scale import expect
from harness import CHART, DURABLE, VERSION, case, chart_of, wait_for
from releases import changed

KEYS = 500
BACKUPS = {"backup": {"enabled": True, "storageClass": machine.LATE_CLASS, "resources": {"requests": {"cpu": "10m"}}}}
DURABLE_WITH_BACKUPS = DURABLE | {"persistence.storageClass": machine.LATE_CLASS} | BACKUPS
# What Flux's helm-controller does by default, with a shorter timeout.
FLUX = ("--wait", "--wait-for-jobs", "--server-side=true", "--force-conflicts", "--timeout=3m")


def claim(space):
    return space.get("persistentvolumeclaims", "ringcache-backup")


def back_up(space, name):
    """Returns the new file on the node."""
    space.kubectl("create", "job", "--from=cronjob/ringcache-backup", name)
    log = space.wait_job(name, 120)
    assert "saved %d items" % KEYS in log, log
    return machine.volume_of(claim(space)) / re.search(r"/backups/([\w./:-]+\w)", log)[1]


def drift(space):
    """What Flux's drift detection would correct."""
    manifests = space.helm("get", "manifest", "ringcache")
    changes = space.kubectl("diff", "--server-side", "--force-conflicts", "--field-manager=drift", "-f", "-", input=manifests, check=False)
    return changes.all if changes.status != 0 else ""


@case(seconds=90)
def flux(space):
    space.restrict()
    release = space.release(DURABLE_WITH_BACKUPS).install(*FLUX)
    assert claim(space)["status"]["phase"] == "Bound" and not drift(space), drift(space)
    release.fill(KEYS)
    file = back_up(space, "first")
    release.upgrade({"backup.podLabels": {"team": "shop"}}, *FLUX)
    assert [job["metadata"]["name"] for job in space.list("jobs")] == ["first"] and not drift(space), drift(space)
    release.rollback("--wait", "--wait-for-jobs")
    # Flux can repair a release by uninstalling it.
    release.uninstall()
    release.install(*FLUX)
    assert file.exists() and release.missing() == 0


@case("bound", "pending", seconds=70)
def claim_of_chart_0_5(space, state):
    """An upgrade keeps the claim with its backups, and binds one that has none yet."""
    release = space.release(BACKUPS | {"nodes": 1, "replicas": 0, "image.tag": VERSION}, chart=chart_of("0.5.0", space.directory)).install()
    release.fill(KEYS)
    files = {file: file.read_bytes() for file in ([back_up(space, "first")] if state == "bound" else [])}
    before = claim(space)
    assert before["status"]["phase"] == state.title()
    release.upgrade({}, "--reuse-values", *FLUX, chart=CHART)
    assert claim(space)["metadata"]["uid"] == before["metadata"]["uid"] and claim(space)["status"]["phase"] == "Bound"
    assert all(file.read_bytes() == contents for file, contents in files.items())


def sync(application, changes=None, prune=False):
    application.release.values = changed(application.release.values, changes)
    hooks = application.sync(prune)
    assert all(name.startswith("ringcache-secret-") for name in hooks), "the sync has waited for %s" % hooks


@case(seconds=150)
def argo_cd(space):
    space.restrict()
    release = space.release(DURABLE_WITH_BACKUPS | {"nodes": 4}, form="rendered")
    application = argo.Application(release)
    sync(application)
    application.wait_green()
    release.settle()
    release.fill(KEYS)
    file = back_up(space, "first")
    with release.load():
        # The label gives the claim's Job another name, and the previous Job is not pruned.
        sync(application, {"nodes": 3, "backup.podLabels": {"team": "shop"}})
        expect(release, 3)
    application.wait_green()

    # A sync must end although a pod cannot start, or the next one could not repair it.
    sync(application, {"extraArgs": ["--no-such-option"]})
    wait_for(lambda: "no-such-option" in release.logs(2), "a pod that fails")
    sync(application, {"extraArgs": [], "backup.enabled": False}, prune=True)
    application.wait_green()
    assert file.exists() and "deletionTimestamp" not in claim(space)["metadata"] and release.missing() == 0


@case(seconds=70)
def argo_cd_with_the_scale_job(space):
    """On request, the Job refuses a scale-down before the sync changes anything."""
    release = space.release(DURABLE | {"scaleJob": {"annotations": {"argocd.argoproj.io/hook": "PreSync"}}}, form="rendered")
    application = argo.Application(release)
    assert application.sync()[0].startswith("ringcache-scale-")
    application.wait_green()
    release.settle()
    release.values["nodes"] = 1
    with contextlib.suppress(argo.Failed):
        application.sync()
    assert "requires three nodes" in space.logs("ringcache-scale-*")
    assert space.get("statefulsets", "ringcache")["spec"]["replicas"] == 3 and release.ready() == {0, 1, 2}


@case("istio", "linkerd", seconds=100)
def service_mesh(space, name):
    with mesh.injecting(space, name) as injected:
        release = space.release(BACKUPS | {"nodes": 4, "backup.storageClass": ""}, form={"istio": "helm", "linkerd": "rendered"}[name]).install()
        release.fill(KEYS)
        back_up(space, "first")
        release.upgrade({"nodes": 3}, *(FLUX if release.form == "helm" else ()))
        expect(release, 3)
        wait_for(lambda: all(map(argo.is_healthy, [job | {"kind": "Job"} for job in space.list("jobs")])), "the end of all jobs", 120)
        # The node needs its proxy until it has stopped.
        assert release.logs(3).splitlines()[-1].endswith(mesh.STOPPED), release.logs(3)
    # With strict mTLS, only a pod with a proxy reaches the nodes.
    assert {name for name in injected if injected[name]} == {"ringcache", "ringcache-backup", "ringcache-scale"}, injected
