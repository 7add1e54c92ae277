"""t/kubernetes/cases_shard.py: a release with a single primary grows to shards while clients keep running."""

from cases_ready import holds_first_pod
from cases_values import KEYS, follow
from harness import DURABLE, case

SINGLE = {"profile": "redis"}


@case("cache", "durable", seconds=130)
def shard_with_helm(space, kind):
    release = space.release(SINGLE | (DURABLE if kind == "durable" else {})).install()
    release.fill(KEYS)
    with release.load():
        follow(release, {"sharded": True})
    assert "sharded" in release.ringctl("placement") and release.missing() == 0
    assert "from sharded to single" in release.upgrade({"sharded": False}, check=False, wait=False).errors


@case(seconds=110)
def shard_rendered_manifests(space):
    """The value comes first, so the update waits for the command that the first pod names."""
    release = space.release(SINGLE | DURABLE, form="rendered").install()
    release.fill(KEYS)
    with release.load():
        holds_first_pod(release, {"ring": "slots"}, "ringctl placement sharded --ring=slots")
        release.ringctl("placement", "sharded", "--ring=slots", "--yes")
        release.settle()
    assert "slots" in release.ringctl("placement") and release.missing() == 0
