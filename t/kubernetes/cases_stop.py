"""t/kubernetes/cases_stop.py: the preStop hook. A pod stops only if the cluster can spare it, or if all pods stop."""

import signal

import machine
from harness import DURABLE, case, stays, wait_for


def hold_update(release, last):
    """Starts an update while pod 0 is down, and returns when the pod LAST has said why it waits."""
    release.keep_down(0)
    release.restart(wait=False)
    wait_for(lambda: "waiting to stop" in release.logs(last), "the reason in the log")


def wait_replaced(release, uids):
    wait_for(lambda: not set(uids) & set(release.uids().values()), "new pods")


def replace_paused_pod(release):
    uids = release.uids()
    machine.kill([release.pod(0)], signal.SIGSTOP)
    release.delete_pod(0)
    wait_replaced(release, [uids[0]])
    release.settle()
    assert release.missing() == 0


@case(seconds=130)
def update_waits_for_a_pod_that_is_down(space):
    release = space.release().secure().install()
    with release.load(may_fail=True):
        hold_update(release, 2)
        with release.load():  # no request may fail while the update waits
            wait_for(lambda: "StopBlocked" in space.events(), "the event")
            assert "because ringcache-0 is down" in release.describe(2)
            assert "stop_blocked" in release.ringctl("status", pod=1)
        release.delete_pod(1)
        uids = release.uids()
        stays(lambda: release.uids() == uids and release.is_running(1) and release.is_running(2), "both pods", 20)
        release.let_up(0)
        wait_replaced(release, [uids[1], uids[2]])
        release.settle()


@case(seconds=110)
def grace_period_ends(space):
    release = space.release({"terminationGracePeriodSeconds": 24}).install()
    release.fill(2000)
    uids = release.uids()
    hold_update(release, 2)
    wait_replaced(release, [uids[2]])
    assert "UnsafeStop" in space.events()
    wait_for(lambda: release.missing() == 0, "all keys, without pod 0")
    release.let_up(0)
    release.settle()
    assert release.missing() == 0


@case(seconds=130)
def pods_take_turns_or_all_stop(space):
    release = space.release(DURABLE).install()
    release.fill(2000)
    with release.load():
        uids = release.uids()
        release.delete_pod(0)
        release.delete_pod(1)
        wait_replaced(release, [uids[0], uids[1]])
        release.settle()
    release.scale(0, wait=False)
    wait_for(lambda: not release.pods(), "all pods to stop")
    release.scale(3)
    assert release.missing() == 0
    hold_update(release, 2)
    release.uninstall()
    release.let_up(0)
    release.install()
    assert release.missing() == 0


@case(seconds=90)
def paused_pod_and_immediate_reinstall(space):
    """The default account keeps its tokens, so the old pods see the new StatefulSet."""
    release = space.release({"serviceAccount": {"create": False}}).install()
    release.fill(100)
    replace_paused_pod(release)
    hold_update(release, 2)
    uids = release.uids()
    space.helm("uninstall", release.name)
    release = space.release(release.values).install(wait=False)
    release.let_up(0)
    wait_replaced(release, uids.values())
    release.settle()


@case("namespace", "uninstall", seconds=100)
def last_pod_ends_with(space, end):
    release = space.release({"nodes": 2}).install()
    release.fill(100)
    hold_update(release, 1)
    if end == "uninstall":
        release.uninstall()
    else:
        space.kubectl("delete", "namespace", space.name, "--wait=false")
    wait_for(lambda: not release.pods(), "the last pod to stop")


@case(seconds=100)
def extra_container_ends_with_its_pod(space):
    """As PID 1, the extra program would ignore SIGTERM."""
    space.restrict()
    release = space.release({"extraContainers": [{"name": "toolbox", "command": ["sleep", "infinity"]}]}).install()
    release.fill(100)
    with release.load():
        release.restart()
    replace_paused_pod(release)
