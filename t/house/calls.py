"""t/house/calls.py: no library calls one above it, by what the object files of the build say.

The linker finds most upward calls by itself, as each library stands before those below it. It misses a call to an object that was taken
already; this finds all."""

import os
import subprocess
from pathlib import Path

import house

build = Path(os.environ.get("RC_BUILDDIR", "."))


def symbols(library):
    """Names that a library defines, and those that it needs with the object that does."""
    text = subprocess.run(["nm", "-A", library], capture_output=True, text=True, check=True).stdout
    defined, needed = set(), {}
    for line in text.splitlines():
        where, _, rest = line.rpartition(":")
        words = rest.split()
        if words[-2] == "U":
            needed.setdefault(words[-1], where.rpartition(":")[2])
        elif words[-2] in "TDBRVWCS":
            defined.add(words[-1])
    return defined, needed


directories = [directory for directory in house.LIBRARIES if house.files([directory], {".c"})]
libraries = {directory: build / directory / f"lib{Path(directory).name}.a" for directory in directories}
missing = [str(path) for path in libraries.values() if not path.exists()]
if missing:
    house.skip(f"not built: {', '.join(missing)}")
found = {directory: symbols(path) for directory, path in libraries.items()}
for i, directory in enumerate(directories):
    for above in directories[i + 1:]:
        for name, where in sorted(found[directory][1].items()):
            if name in found[above][0] and name not in found[directory][0]:
                house.find(f"{directory}/{where.replace('.o', '.c')}", 1, f"calls {name} of {above}")
print(f"{len(directories)} libraries")
house.finish()
