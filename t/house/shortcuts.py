"""t/house/shortcuts.py: each shortcut has a row, a switch, a workload, a test, and a long run without it."""

import re
from pathlib import Path

import house

TABLE = Path("server/core/tbl/shortcuts.h")
BENCHMARK = Path("bench/shortcuts")
LONG_RUNS = Path("t/long/larger_runs.txt")


def text_of(path):
    return (house.root / path).read_text(encoding="utf-8") if (house.root / path).exists() else ""


switches = {}
for path in house.files(["server"], {".c", ".h"}):
    for number, line in house.code_lines(path):
        if not line.startswith("#define SHORTCUT_IS_OFF("):
            switches.update(dict.fromkeys(re.findall(r"\bSHORTCUT_IS_OFF\((\w+)\)", line), (path, number)))

table = text_of(TABLE)
for row in re.finditer(r'^SHORTCUT\((\w+)(?:,\s+"([^"]+)",\s+"([^"]+)"\))?', table, re.M):
    name, workload, test = row.groups()
    number = 1 + table.count("\n", 0, row.start())
    if not switches.pop(name, None):
        house.find(TABLE, number, f"{name} has no switch: see server/core/shortcut.h")
    if f'"{workload}": Workload(' not in text_of(BENCHMARK):
        house.find(TABLE, number, f"{name} has no workload in {BENCHMARK}")
    if not test or not (house.root / "t" / test).is_file():
        house.find(TABLE, number, f"{name} has no test")
    if not re.search(rf"^RINGCACHED_WITHOUT_SHORTCUT={name} .*t/paths/agree\.py", text_of(LONG_RUNS), re.M):
        house.find(TABLE, number, f"{name} has no run of t/paths/agree.py in {LONG_RUNS}")
for name, (path, number) in switches.items():
    house.find(path, number, f"{name} has no row in {TABLE}")
house.finish()
