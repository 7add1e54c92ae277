"""t/kubernetes/spaces.py: the namespace of one case, with its log."""

import json
import re
import shlex
import shutil
import subprocess
import tempfile
import time
import urllib.parse
from pathlib import Path

import api
import machine
from harness import CHART, wait_for
from releases import Release

COMMAND_SECONDS = 420  # above the timeout of Helm
LOGGED_OUTPUT = 1500  # characters


class Output(str):
    """A command's standard output, with .status, .errors, and both streams in .all."""

    def __new__(cls, done):
        self = super().__new__(cls, done.stdout)
        self.status, self.errors, self.all = done.returncode, done.stderr, done.stdout + done.stderr
        return self


class Space:
    def __init__(self, name, log_file):
        self.name = re.sub("[^a-z0-9]", "-", name.lower())[:40].rstrip("-")
        self.log_file = log_file
        self.directory = Path(tempfile.mkdtemp())
        self.releases = []
        api.call("POST", api.path("namespaces"), {"metadata": {"name": self.name}})
        wait_for(lambda: self.get("serviceaccounts", "default"), "the namespace's service account")

    def remove(self):
        """Skips the grace periods, so that the next case has the machine."""
        api.call("DELETE", api.path("namespaces", name=self.name), tolerate=[404, 409])
        pods = self.list("pods")
        api.call("DELETE", api.path("pods", self.name), {"gracePeriodSeconds": 0})
        machine.kill(pods)
        shutil.rmtree(machine.VOLUMES / self.name, ignore_errors=True)

    def log(self, text):
        self.log_file.write("%s %s\n" % (time.strftime("%T"), text.rstrip()))
        self.log_file.flush()

    def _run(self, program, arguments, input, check):
        arguments = [str(argument) for argument in arguments]
        command = shlex.join([program, *arguments])
        self.log("$ " + command)
        output = Output(subprocess.run(["nice", program, "--namespace", self.name, *arguments], input=input or "", capture_output=True,
                                       errors="replace", timeout=COMMAND_SECONDS, check=False))
        if output.status != 0 or output.errors:
            self.log("status %d: %s" % (output.status, output.all[-LOGGED_OUTPUT:]))
        assert output.status == 0 or not check, "%s: status %d: %s" % (command, output.status, output.all[-LOGGED_OUTPUT:])
        return output

    def kubectl(self, *arguments, input=None, check=True):
        return self._run("kubectl", arguments, input, check)

    def helm(self, *arguments, input=None, check=True):
        return self._run("helm", arguments, input, check)

    def get(self, kind, name):
        """The object, or None. KIND is plural."""
        return api.call("GET", api.path(kind, self.name, name), tolerate=[404])

    def list(self, kind, selector=""):
        return api.call("GET", api.path(kind, self.name) + "?labelSelector=" + urllib.parse.quote(selector))["items"]

    def apply(self, *objects):
        return self.kubectl("apply", "-f", "-", input=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def secret(self, name, texts):
        self.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": texts})

    def label(self, key, value):
        """Labels the namespace. A VALUE of None removes the label."""
        api.call("PATCH", api.path("namespaces", name=self.name), {"metadata": {"labels": {key: value}}})

    def restrict(self):
        self.label("pod-security.kubernetes.io/enforce", "restricted")

    def evict(self, pod):
        """Evicts POD as `kubectl drain` does. Returns False if a disruption budget refuses."""
        self.log("evicting " + pod)
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        return api.call("POST", api.path("pods", self.name, pod) + "/eviction", eviction, tolerate=[429]) is not None

    def wait_job(self, name, seconds=240):
        """Waits until the job has succeeded, and returns its log."""
        def outcome():
            conditions = self.get("jobs", name)["status"].get("conditions", [])
            return {condition["type"] for condition in conditions if condition["status"] == "True"} & {"Complete", "Failed"}
        assert wait_for(outcome, "the end of job " + name, seconds) == {"Complete"}, "job %s has failed:\n%s" % (name, self.logs(name + "-*"))
        return self.logs(name + "-*")

    def logs(self, pod="*"):
        return machine.logs(self.name, pod)

    def events(self):
        lines = []
        for event in self.list("events"):
            when = event.get("lastTimestamp") or event["metadata"]["creationTimestamp"]
            lines.append("%s %s %s %s: %s\n" % (when[11:19], event["type"], event["involvedObject"]["name"], event["reason"], event.get("message", "")))
        return "".join(sorted(lines))

    def release(self, values=None, form="helm", name="ringcache", chart=CHART):
        self.releases.append(Release(self, values or {}, form, name, chart))
        return self.releases[-1]

    def state(self):
        """The pods, and each node's view of its cluster."""
        parts = [self.kubectl("get", "statefulsets,pods,jobs,persistentvolumeclaims", "-o", "wide", check=False).all]
        for release in self.releases:
            for number in filter(release.is_running, release.pods()):
                parts.append("ringctl status in %s:\n%s" % (release.pod_name(number), release.ringctl("status", pod=number, check=False).all))
        return "\n".join(parts)
