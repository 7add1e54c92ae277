"""t/kubernetes/argo.py: syncs manifests by the rules of Argo CD 3, which does not run here.

The rules are those of gitops-engine/pkg/sync and pkg/health, controller/state.go and controller/health.go in its source."""

import itertools
import json

import yaml

from harness import wait_for

PHASES = ("PreSync", "Sync", "PostSync")
HELM_HOOKS = {"pre-install": "PreSync", "pre-upgrade": "PreSync", "post-install": "PostSync", "post-upgrade": "PostSync"}
SYNC_SECONDS = 180


class Failed(Exception):
    """A Job has failed."""


def annotation(manifest, name, domain="argocd.argoproj.io"):
    """The annotation's comma-separated words."""
    return [word for word in manifest["metadata"].get("annotations", {}).get("%s/%s" % (domain, name), "").split(",") if word]


def is_hook(manifest):
    """Also true for what Argo CD skips. Neither counts for the status."""
    return bool(annotation(manifest, "hook") or annotation(manifest, "hook", "helm.sh"))


def steps_of(manifest):
    """Each (phase, wave) in which the manifest is applied."""
    phases = annotation(manifest, "hook") or [HELM_HOOKS.get(event) for event in annotation(manifest, "hook", "helm.sh")] or ["Sync"]
    wave, = annotation(manifest, "sync-wave") or annotation(manifest, "hook-weight", "helm.sh") or [0]
    return {(PHASES.index(phase), int(wave)) for phase in phases if phase in PHASES}


def key_of(manifest):
    kind = manifest["kind"].lower()
    return kind[:-1] + "ies" if kind.endswith("y") else kind + "s", manifest["metadata"]["name"]


def is_healthy(live):
    status = live.get("status", {})
    match live["kind"]:
        case "PersistentVolumeClaim":
            return status["phase"] == "Bound"
        case "Job":
            conditions = {condition["type"] for condition in status.get("conditions", [])}
            if "Failed" in conditions:
                raise Failed(live["metadata"]["name"])
            return "Complete" in conditions
        case "StatefulSet":
            counts = [status.get(name, 0) for name in ("readyReplicas", "updatedReplicas")]
            return status.get("observedGeneration") == live["metadata"]["generation"] and min(counts) >= live["spec"]["replicas"]
    return True


def as_list(manifests):
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests})


class Application:
    """An application of RELEASE's chart and values. As by default, a sync prunes only on request."""

    def __init__(self, release):
        self.release, self.space = release, release.space
        self.tracked = set()

    def _live(self):
        return [live for key in sorted(self.tracked) if (live := self.space.get(*key))]

    def _run_step(self, manifests, is_last):
        hooks = list(filter(is_hook, manifests))
        for hook in hooks:
            self.space.kubectl("delete", *key_of(hook), "--ignore-not-found")
        self.space.apply(*manifests)
        self.tracked |= {key_of(manifest) for manifest in manifests if manifest not in hooks}
        if hooks or not is_last:
            for key in map(key_of, manifests):
                wait_for(lambda: is_healthy(self.space.get(*key)), "a sync that waits for %s/%s" % key, SYNC_SECONDS)
        return [hook["metadata"]["name"] for hook in hooks]

    def sync(self, prune=False):
        """Returns the names of the hooks that have run."""
        manifests = self.release.render()
        steps = sorted(set(itertools.chain(*map(steps_of, manifests))))
        hooks = [name for step in steps for name in self._run_step([each for each in manifests if step in steps_of(each)], step == steps[-1])]
        for live in self._extraneous(manifests) if prune else ():
            if "Prune=false" not in annotation(live, "sync-options"):
                self.space.kubectl("delete", *key_of(live))
        return hooks

    def _extraneous(self, manifests):
        return [live for live in self._live() if key_of(live) not in map(key_of, manifests)]

    def unhealthy(self):
        return [key_of(live) for live in self._live() if annotation(live, "ignore-healthcheck") != ["true"] and not is_healthy(live)]

    def differences(self):
        """Why the application is OutOfSync after another render, or an empty text."""
        manifests = [manifest for manifest in self.release.render() if not is_hook(manifest)]
        extra = [key_of(live) for live in self._extraneous(manifests) if "IgnoreExtraneous" not in annotation(live, "compare-options")]
        diff = self.space.kubectl("diff", "-f", "-", input=as_list(manifests), check=False)
        return (diff.all if diff.status != 0 else "") + (yaml.safe_dump({"extraneous": extra}) if extra else "")

    def wait_green(self):
        """Until the application is Healthy. It must then be Synced."""
        wait_for(lambda: not self.unhealthy(), lambda: "a healthy application; progressing are %s" % self.unhealthy(), SYNC_SECONDS)
        assert not (differences := self.differences()), differences
