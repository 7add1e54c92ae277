#!/usr/bin/python3
"""doc/kubernetes.md, as far as it can be checked without Kubernetes.

The blocks run with shell functions in place of helm and kubectl. The values must fit the chart's
schema, and ringctl must accept its arguments. t/contrib renders the chart and runs its pods.
"""

import json
import re

import yaml

import runner

CHART = "contrib/helm/ringcache"
TASKS_WITH_VALUES = ("Require a password", "Keep items on a volume", "Update", "Scale", "Stop all pods",
                     "Add volumes to a running release", "Enable TLS and users", "Declare pools and compression",
                     "Move cold strings to flash")
# No node runs here, so a well-formed ringctl command exits with 3 (no answer).
FUNCTIONS = f"""
helm() {{
    [ "$2 $3" = "ringcache {CHART}" ]
    while [ $# -gt 0 ]; do [ "$1" != --set ] || echo "value $2"; shift; done
}}
kubectl() {{
    [ "$1" != apply ] || cat
    [ "$1" = exec ] || return 0
    [[ "$2 $3" = ringcache-[0-2]" --" ]]
    shift 3
    [ "$2" != wait ] || set -- ringctl status  # wait would use up its timeout
    status=0
    RINGCTL_SECRET=/etc/ringcache/secret "$@" --timeout=1 || status=$?
    [ $status = 3 ]
}}
mkdir /etc/ringcache
echo a secret of sixteen bytes >/etc/ringcache/secret
"""


def values_in(output):
    values = {}
    for line in output.splitlines():
        for pair in line[6:].split(",") if line.startswith("value ") else ():
            name, value = pair.split("=")
            *parents, leaf = name.split(".")
            place = values
            for parent in parents:
                place = place.setdefault(parent, {})
            place[leaf] = json.loads(value) if value.isdigit() or value in ("true", "false") else value
    return values


def check_reasons():
    """The programs have each message that the table of a stopped update quotes."""
    table = re.search(r"(?ms)^\| Reason \|.*?^$", (runner.TOP / "doc/kubernetes.md").read_text(encoding="utf-8"))[0]
    reasons = [reason for row in table.splitlines() for reason in re.findall(r"`(.*?)`", row.split("|")[1])]
    source = "".join(path.read_text(encoding="utf-8") for directory in ("cluster/health", "ringctl/commands", "server/membership")
                     for path in (runner.TOP / directory).rglob("*.c"))
    unknown = [reason for reason in reasons if reason not in source]
    assert reasons and not unknown, unknown


check_reasons()
runner.require("/usr/bin/python3 -c 'import jsonschema'", "jsonschema")
with runner.page("doc/kubernetes.md", "doc/backup.md#Schedule backups on Kubernetes") as page:
    import jsonschema

    schema = json.loads((runner.TOP / CHART / "values.schema.json").read_text(encoding="utf-8"))
    page.cannot_run("Install", "it needs a registry; script/release checks the image and the packaged chart", 0, 1)
    page.shell(FUNCTIONS)
    for printed in (page.run("Install", 1, 2), *(page.run(title, 0, 1) for title in TASKS_WITH_VALUES)):
        assert values_in(printed)
        jsonschema.validate(values_in(printed), schema)
    page.run("If the update has stopped", 0, 1)
    page.run("If the update has stopped", 2)
    page.run("Use Argo CD or rendered manifests", 0, 1)
    jsonschema.validate(yaml.safe_load(page.text("Use Argo CD or rendered manifests", 1)), schema)
    page.run("Manage the cluster secret")
    values = values_in(page.run("Schedule backups on Kubernetes", 0, 1))
    assert values["backup"]["enabled"]
    jsonschema.validate(values, schema)
    page.cannot_run("Schedule backups on Kubernetes", "it needs Kubernetes", 1)
