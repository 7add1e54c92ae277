"""t/house/rows.py: what the server knows about a Redis command is in its row (proto/resp/tbl).

No function or table lists more than a few commands, and a row that lacks what protects its data does not compile."""

import os
import re
import shlex
import subprocess
import tempfile
from pathlib import Path

import house

COMMANDS_MAX = 4
# Each of these commands has arguments or a reply of its own there. A new command needs no entry.
OWN_CASES = {
    "server/command/room.c": "write_replaces_value",
    "server/resp/acl/acl_rules.c": "permissions_of",
    "server/resp/admin/catalog.c": "tips_of",
    "server/resp/script/eval.c": "admit",
    "server/resp/sentinel/port.c": "offers",
    "server/resp/types/algebra/parse.c": "commands",
}
ROW = 'RESP(FLUSHDB, "x", LIST, 2, 1, 1, 1, {}, READ_WRITE, SET, x, {}, {}, 0, "", "")\n'
# The flags, effect and key flags of a row, and a piece of its error.
SAMPLES = [
    ("CMD_WRITE", "RESP_POPS", "RW | ACCESS | DELETE", None),
    ("CMD_WRITE", "0", "RW | UPDATE", "a write must state its effect"),
    ("CMD_READ", "RESP_REMOVES", "RO", "a write must state its effect"),
    ("CMD_WRITE", "RESP_ADDS", "0", "has key_flags if it has keys"),
    ("CMD_WRITE", "RESP_REMOVES", "RW | ACCESS | DELETE", "is a pop or a move"),
    ("CMD_WRITE", "RESP_POPS", "RW | DELETE", "a pop has ACCESS"),
]
TABLE = Path("proto/resp/table.c")


def check_lists(path):
    """A definition ends with a brace in the first column."""
    named, text = set(), ""
    for number, line in house.code_lines(path):
        if "OP_RESP_##" in line and "#define RESP(" not in text[-400:] + line:
            house.find(path, number, "lists Redis commands with a macro: use a column of their rows")
        named |= set(re.findall(r"\bOP_RESP_[A-Z]\w*", line))
        text += line + "\n"
        if line.startswith("}"):
            is_allowed = str(path) in OWN_CASES and re.search(rf"\b{OWN_CASES[str(path)]}[(\[]", text)
            if len(named) > COMMANDS_MAX and not is_allowed:
                house.find(path, number, f"lists {len(named)} Redis commands: use a column of their rows")
            named, text = set(), line


def errors_with(row):
    """Compiles the table with ROW in place of one file of rows."""
    with tempfile.TemporaryDirectory() as overlay:
        rows = Path(overlay, "proto/resp/tbl/flush.h")
        rows.parent.mkdir(parents=True)
        rows.write_text(row, encoding="utf-8")
        command = [*shlex.split(os.environ.get("CC", "cc")), "-std=gnu23", "-D_GNU_SOURCE", "-fsyntax-only", f"-I{overlay}", f"-I{house.root}",
                   f"-I{os.environ.get('RC_BUILDDIR', '.')}", str(house.root / TABLE)]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
    return result.stderr if result.returncode != 0 else ""


for path in house.files(["proto/resp", "server/command", "server/exec", "server/forward", "server/resp"], {".c", ".h"}):
    check_lists(path)
for *columns, expected in SAMPLES if (house.root / TABLE).exists() else ():
    errors = errors_with(ROW.format(*columns))
    if expected is None and errors:
        house.find(TABLE, 1, f"a valid row does not compile: {errors}")
    elif expected is not None and expected not in errors:
        house.find(TABLE, 1, f"a row with {', '.join(columns)} must fail with '{expected}'")
house.finish()
