"""t/house/wrappers.py: in a new script, a function named ringctl or ctl starts no process itself."""

import ast
import re
from pathlib import Path

import house

STARTS_A_PROCESS = re.compile(r"subprocess\.\w+|(testlib\.)?run|(.*\.)?[Pp]open|os\.system")

older = Path(__file__).with_name("older_scripts.txt").read_text(encoding="utf-8").split()
for path in house.files(["t", "bench"], {".py"}):
    text = (house.root / path).read_text(encoding="utf-8")
    if str(path) in older or not re.search(r"def (ring)?ctl\(", text):
        continue
    for function in ast.walk(ast.parse(text)):
        if isinstance(function, ast.FunctionDef) and function.name in ("ringctl", "ctl"):
            for call in ast.walk(function):
                if isinstance(call, ast.Call) and STARTS_A_PROCESS.fullmatch(ast.unparse(call.func)):
                    house.find(path, call.lineno, "starts a process; call run_ringctl of t/lib/ringctl_runner.py")
house.finish()
