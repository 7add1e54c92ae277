#!/usr/bin/python3
"""doc/kubernetes.md, as far as it can be checked without Kubernetes.

The blocks run with shell functions in place of helm and kubectl. The values must fit the chart's
schema, and ringctl must accept its arguments. t/contrib renders the chart and runs its pods.
"""

import json

import runner

CHART = "contrib/helm/ringcache"
# No node runs here, so a well-formed ringctl command exits with 3 (no answer).
FUNCTIONS = f"""
helm() {{
    [ "$2 $3" = "ringcache {CHART}" ]
    while [ $# -gt 0 ]; do [ "$1" != --set ] || echo "value $2"; shift; done
}}
kubectl() {{
    [ "$1 $2 $3" = "exec ringcache-0 --" ]
    shift 3
    status=0
    "$@" --timeout=1 || status=$?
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
            place[leaf] = json.loads(value) if value.isdigit() or value == "true" else value
    return values


runner.require("/usr/bin/python3 -c 'import jsonschema'", "jsonschema")
with runner.page("doc/kubernetes.md", "doc/backup.md#Schedule backups on Kubernetes") as page:
    import jsonschema

    schema = json.loads((runner.TOP / CHART / "values.schema.json").read_text(encoding="utf-8"))
    page.cannot_run("Install", "it needs a registry; t/package/container.py builds the image", 0, 1)
    page.shell(FUNCTIONS)
    for printed in (page.run("Install", 1), page.run("Scale", 0, 1), page.run("Scale", 1)):
        assert "nodes" in values_in(printed)
        jsonschema.validate(values_in(printed), schema)
    values = values_in(page.run("Keep items on a volume"))
    assert values["persistence"]["items"]
    jsonschema.validate(values, schema)
    jsonschema.validate(values_in(page.run("Declare pools and compression")), schema)
    values = values_in(page.run("Schedule backups on Kubernetes", 0, 1))
    assert values["backup"]["enabled"]
    jsonschema.validate(values, schema)
    page.cannot_run("Schedule backups on Kubernetes", "it needs Kubernetes", 1)
