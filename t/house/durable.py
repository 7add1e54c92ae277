"""t/house/durable.py: five directories ask for a durable rule by name, and read the flag that its row specifies."""

import collections
import re
from pathlib import Path

import house

TABLE = Path("server/core/tbl/durable_rules.h")
DIRECTORIES = [f"server/{name}" for name in ("replicate", "forward", "command", "txn", "resp")]
FLAG = re.compile(r"(\.|->|\btopology_)(is_)?durable\b")
QUESTION = re.compile(r"\bDURABLE(_OPTION|_TOPOLOGY|_COPY)?\(\s*(\w+),[^()]*(\([^()]*\))?")
READS = {"OPTION": {"OPTION"}, "TOPOLOGY": {"TOPOLOGY"}, "EITHER": {"OPTION", "TOPOLOGY"}, "BOTH": {"OPTION", "TOPOLOGY"}}
# Code that only copies a flag, or uses the answer of a rule.
COPIES = {
    "server/replicate/attach.c": ".durable = ",
    "server/replicate/worker.c": "store_relaxed(&w->replicate->is_durable,",
    "server/replicate/position_table.c": "t->durable",
    "server/forward/split.c": ".is_durable = unavailable_is_error",
    "server/command/delivery.c": "command_routes(w)->is_durable(w)",
}

asked = collections.defaultdict(set)
for path in house.files(DIRECTORIES, {".c", ".h"}):
    code = "\n".join(line for _, line in house.code_lines(path))
    for kind, name, _ in QUESTION.findall(code):
        asked[name].add("OPTION" if kind == "_OPTION" else "TOPOLOGY")
    rest = QUESTION.sub(lambda question: "\n" * question.group(0).count("\n"), code)
    for number, line in enumerate(rest.split("\n"), 1):
        is_copy = str(path) in COPIES and COPIES[str(path)] in line
        if FLAG.search(line) and not is_copy:
            house.find(path, number, "reads a durable flag without a rule: see server/core/durable.h")

for number, line in house.lines(TABLE) if (house.root / TABLE).exists() else ():
    if row := re.match(r"DURABLE_RULE\((\w+), (\w+),", line):
        name, flag = row.groups()
        read = asked.pop(name, set())
        if read != READS.get(flag):
            house.find(TABLE, number, f"{name} specifies {flag}, but the code reads {' and '.join(sorted(read)) or 'no flag'}")
for name in asked:
    house.find(TABLE, 1, f"{name} has no row")
house.finish()
