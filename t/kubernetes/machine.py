"""t/kubernetes/machine.py: what only the node can do: provide volumes, keep logs, and reach a pod's processes."""

import contextlib
import ctypes
import os
import signal
from pathlib import Path

import api

POD_LOGS = Path("/var/log/pods")
KEPT_LOGS = Path("/var/log/kept")
VOLUMES = Path("/var/lib/volumes")
DOWN_LABEL = "down/"
LATE_CLASS = "late"
CLONE_NEWNET = 0x40000000

_libc = ctypes.CDLL(None, use_errno=True)


def install_down_policy():
    """A pod is not scheduled while its namespace has the label down/POD, as if its machine were gone."""
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods/binding"]}
    check = {"expression": "!(('%s' + request.name) in namespaceObject.metadata.labels)" % DOWN_LABEL, "message": "the test keeps this pod down"}
    for kind, spec in (("validatingadmissionpolicies", {"matchConstraints": {"resourceRules": [rule]}, "validations": [check]}),
                       ("validatingadmissionpolicybindings", {"policyName": "down", "validationActions": ["Deny"]})):
        api.call("POST", api.path(kind), {"metadata": {"name": "down"}, "spec": spec})


def install_late_class():
    """As in most clouds, a claim of this class gets its volume only when the scheduler has chosen a machine for a pod."""
    api.call("POST", api.path("storageclasses"), {"metadata": {"name": LATE_CLASS}, "provisioner": "example.org/node",
                                                  "volumeBindingMode": "WaitForFirstConsumer"})


def volume_of(claim):
    return VOLUMES / claim["metadata"]["namespace"] / claim["metadata"]["uid"]


def provide_volumes():
    """Creates a local volume for each new claim."""
    for claim in api.call("GET", api.path("persistentvolumeclaims"))["items"]:
        directory, wanted = volume_of(claim), claim["spec"]
        if directory.exists() or wanted.get("volumeName"):
            continue
        if wanted.get("storageClassName") == LATE_CLASS and "volume.kubernetes.io/selected-node" not in claim["metadata"].get("annotations", {}):
            continue
        directory.mkdir(parents=True)
        # A case that ends removes its directories, even if a volume is not bound yet.
        api.call("POST", api.path("persistentvolumes"), {"metadata": {"name": directory.name}, "spec": {
            "capacity": wanted["resources"]["requests"],
            "accessModes": wanted["accessModes"],
            "storageClassName": wanted.get("storageClassName"),
            "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
            "local": {"path": str(directory)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}},
        }}, tolerate=[409])


def keep_logs():
    """Links each container's log, which the kubelet deletes with the pod, as NAMESPACE_POD_UID_CONTAINER_RESTARTS.log."""
    KEPT_LOGS.mkdir(exist_ok=True)
    for directory, _, names in os.walk(POD_LOGS):
        for log in (Path(directory, name) for name in names):
            with contextlib.suppress(FileExistsError, FileNotFoundError):
                os.link(log, KEPT_LOGS / "_".join(log.relative_to(POD_LOGS).parts))


def logs(namespace, pod="*"):
    """The output of all containers that POD has ever had, in the order of time."""
    keep_logs()
    lines = []
    for log in KEPT_LOGS.glob("%s_%s_*.log" % (namespace, pod)):
        _, name, uid, _ = log.name.split("_", 3)
        for line in log.read_text(errors="replace").split("\n")[:-1]:
            time, _, _, text = line.split(" ", 3)
            lines.append((time, "%s %s (%s): %s\n" % (time[11:23], name, uid[:4], text)))
    return "".join(text for _, text in sorted(lines, key=lambda line: line[0]))


def processes(pod):
    """The name of each process in POD's containers, by process ID."""
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if pod["metadata"]["uid"] in Path("/proc", pid, "cgroup").read_text():
                found[int(pid)] = Path("/proc", pid, "cmdline").read_text().partition("\0")[0]
    return {pid: os.path.basename(program) for pid, program in found.items() if program not in ("", "pause")}


def kill(pods, number=signal.SIGKILL):
    for pid in [pid for pod in pods for pid in processes(pod)]:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def _join_network(pid):
    with open("/proc/%d/ns/net" % pid, "rb") as namespace:
        if _libc.setns(namespace.fileno(), CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "cannot join the network of process %d" % pid)


@contextlib.contextmanager
def network_of(pid):
    """Sockets that this thread creates meanwhile belong to the pod of process PID."""
    _join_network(pid)
    try:
        yield
    finally:
        _join_network(1)
