"""t/kubernetes/cases_ready.py: without Helm's checks, a harmful update stops at the first pod, and a rollback keeps all keys."""

from harness import case, stays, wait_for


def holds_first_pod(release, changes, reason, seconds=7):
    before = release.uids()

    def is_held():
        now = release.uids()
        assert (now[0], now[1]) == (before[0], before[1]) and not release.is_terminating(1), "the update went on"
        if now.get(2) in (None, before[2]):
            return False
        assert release.ready() == {0, 1}
        return True

    release.upgrade(changes, wait=False)
    wait_for(lambda: is_held() and reason in release.logs(2), "the reason in the first pod's log")
    stays(is_held, "the first pod is held back", seconds)
    assert reason in release.ringctl("ready", pod=2, check=False).all


def stops_at_first_pod(release, *arguments):
    """Applies the changes, and rolls them back."""
    holds_first_pod(release, *arguments)
    release.rollback()


@case(seconds=110)
def unchecked_profile_and_replicas(space):
    """Clients keep the old port throughout."""
    release = space.release(form="rendered").install()
    clients = space.release(form="rendered")
    with clients.load():
        stops_at_first_pod(release, {"profile": "redis"}, "roll back any change of --profile", 18)
        stops_at_first_pod(release, {"replicas": 0}, "ringctl replicas 0")


@case(seconds=110)
def memory_below_the_data(space):
    release = space.release({"profile": "redis", "memory": 128}).install()
    release.fill(900, size=100000)
    with release.load():
        stops_at_first_pod(release, {"memory": 64}, "may not be evicted")
        stops_at_first_pod(release, {"resources.limits.memory": "104Mi"}, "its container or machine has 104 MB, but")
    assert "the kernel may kill it" in release.logs(2)
    assert release.missing() == 0
