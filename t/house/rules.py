"""t/house/rules.py: the exhaustive search checks the rules that the server calls.

Every function of cluster/agreement/serve.h and read_lease.h is called by the server and by the search, and their code is linked into ringcached."""

import os
import re
from pathlib import Path

import house

MODULES = {"cluster/agreement/serve": "serve", "cluster/agreement/read_lease": "read_lease|read_grant"}
CALLERS = {"the server": "server/**/*.[ch]", "the search": "t/agreement/search*.c"}


def calls(pattern, prefixes):
    """The functions with one of PREFIXES that files matching PATTERN name outside of comments."""
    code = "".join(path.read_text(encoding="utf-8") for path in house.root.glob(pattern))
    return set(re.findall(rf"\b((?:{prefixes})_\w+)\(", re.sub(r"/\*.*?\*/", "", code, flags=re.S)))


def check(module, prefixes):
    header = module + ".h"
    rules = calls(header, prefixes)
    if not rules:
        house.find(header, 1, "declares no rule")
    for caller, files in CALLERS.items():
        for rule in sorted(rules - calls(files, prefixes)):
            house.find(header, 1, f"{caller} does not call {rule}")

    # Link-time optimization can inline every function of the file. The file name in its assertion remains.
    server = Path(os.environ.get("RC_BUILDDIR", ".")) / "ringcached"
    if not server.exists():
        house.find("Makefile.am", 1, f"{server} is not built")
    elif f"{module}.c\0".encode() not in server.read_bytes():
        house.find(module + ".c", 1, "is not linked into ringcached")
    return len(rules)


print(f"{sum(check(*module) for module in MODULES.items())} rules")
house.finish()
