"""t/kubernetes/cases_upgrade.py: from the chart and the programs of the previous release to these, and back."""

import api
from harness import CHART, DURABLE, OLD_VERSION, VERSION, case, old_chart, wait_for

# The fields of each kind's spec that Kubernetes does not let an update change.
IMMUTABLE = {
    "statefulsets": ("podManagementPolicy", "selector", "serviceName", "volumeClaimTemplates"),
    "services": ("clusterIP",),
    "persistentvolumeclaims": ("accessModes", "storageClassName", "volumeName"),
}


def identities(space):
    """The UID and the immutable fields of each object. The UID shows an object that was replaced."""
    return {(kind, each["metadata"]["name"]): [each["metadata"]["uid"], *map(each["spec"].get, fields)]
            for kind, fields in IMMUTABLE.items() for each in space.list(kind)}


def check(release, version, original):
    present = identities(release.space)
    for name, identity in original.items():
        assert present.get(name) == identity, "%s has changed from %s to %s" % (name, identity, present.get(name))
    releases = [node["release"] for node in release.status()["nodes"]]
    assert releases == [version] * 3, releases
    assert release.missing() == 0


def upgrade_and_return(space, values, form):
    release = space.release(values, form=form, chart=old_chart()).install()
    release.fill(1000)
    original = identities(space)
    check(release, OLD_VERSION, original)
    # Pods of the old chart stop before the Service has dropped them, and old nodes follow stale DNS answers.
    with release.load(may_fail=True):
        release.upgrade({"stopDelaySeconds": 4}, "--reuse-values", chart=CHART)
    check(release, VERSION, original)
    assert release.pod(0)["spec"]["terminationGracePeriodSeconds"] == 86400
    with release.load(may_fail=True):
        release.rollback()
    check(release, OLD_VERSION, original)


@case("helm", "rendered", seconds=260)
def upgrade_cache(space, form):
    upgrade_and_return(space, {}, form)


@case("helm", "rendered", seconds=260)
def upgrade_durable(space, form):
    upgrade_and_return(space, DURABLE, form)


@case(seconds=50)
def crash_during_rollback(space):
    """Helm has deleted the objects that the old chart lacks, and a pod of the new chart is still there."""
    def has_restarted():
        status, = release.pod(0)["status"]["containerStatuses"]
        return status["restartCount"] > 0 and status["ready"]

    release = space.release({"nodes": 1}, chart=old_chart()).install()
    release.upgrade({}, chart=CHART)
    api.call("PATCH", api.path("statefulsets", space.name, "ringcache"), {"spec": {"updateStrategy": {"rollingUpdate": {"partition": 1}}}})
    release.rollback(wait=False)
    assert space.get("configmaps", "ringcache-peers") is None
    assert "serviceAccountName" not in space.get("statefulsets", "ringcache")["spec"]["template"]["spec"]
    release.kill(0)
    wait_for(has_restarted, "a restarted container")
