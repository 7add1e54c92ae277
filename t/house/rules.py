"""t/house/rules.py: the exhaustive search checks the rules that the server calls.

Every function of cluster/agreement/serve.h is called by the server and by the search, and cluster/agreement/serve.c is linked into ringcached."""

import os
import re
from pathlib import Path

import house

HEADER = "cluster/agreement/serve.h"
CALLERS = {"the server": "server/**/*.[ch]", "the search": "t/agreement/search*.c"}


def calls(pattern):
    """The rules that files matching PATTERN name outside of comments."""
    code = "".join(path.read_text(encoding="utf-8") for path in house.root.glob(pattern))
    return set(re.findall(r"\b(serve_\w+)\(", re.sub(r"/\*.*?\*/", "", code, flags=re.S)))


rules = calls(HEADER)
if not rules:
    house.find(HEADER, 1, "declares no rule")
for caller, files in CALLERS.items():
    for rule in sorted(rules - calls(files)):
        house.find(HEADER, 1, f"{caller} does not call {rule}")

# Link-time optimization can inline every function of the file. The file name in its assertion remains.
server = Path(os.environ.get("RC_BUILDDIR", ".")) / "ringcached"
if not server.exists():
    house.find("Makefile.am", 1, f"{server} is not built")
elif b"cluster/agreement/serve.c\0" not in server.read_bytes():
    house.find("cluster/agreement/serve.c", 1, "is not linked into ringcached")
print(f"{len(rules)} rules")
house.finish()
