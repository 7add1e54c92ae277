"""t/house/calls.py: no library calls one above it, by what the object files of the build say.

The linker finds most upward calls by itself, as each library stands before those below it. It misses a call to an object that was taken
already; this finds all. It also checks the order of house.RINGCTL, and that ringctl defines no name of a library that it links."""

import os
import subprocess
from pathlib import Path

import house

build = Path(os.environ.get("RC_BUILDDIR", "."))


def symbols(files):
    """For each key of FILES: the names that its library or object defines, and those that it needs with the object that does."""
    names = {str(path.relative_to(build)): (set(), {}) for path in files.values()}
    text = subprocess.run(["nm", "-A", *names], cwd=build, capture_output=True, text=True, check=True).stdout
    for line in text.splitlines():
        where, _, rest = line.rpartition(":")
        words = rest.split()
        if not words:
            continue
        defined, needed = names[where.partition(":")[0]]
        if words[-2] == "U":
            needed.setdefault(words[-1], where.rpartition(":")[2])
        elif words[-2] in "TDBRVWCS":
            defined.add(words[-1])
    return dict(zip(files, names.values()))


def object_of(source):
    """The newest object of a source, or None. Automake adds a prefix if a target has its own flags."""
    folder = build / source.parent
    return max([*folder.glob(f"{source.stem}.o"), *folder.glob(f"*lib*_a-{source.stem}.o")], key=os.path.getmtime, default=None)


def check_ringctl(objects, of_libraries):
    names = symbols(objects)
    homes = {name: source for source, (defined, _) in names.items() for name in defined}
    for source, (defined, needed) in names.items():
        for name in sorted(needed):
            if name in homes and not house.ringctl_may_use(source, homes[name]):
                house.find(source, 1, f"calls {name} of {homes[name]}")
        for name in sorted(defined & of_libraries):
            if name.isidentifier() and not name.startswith("_"):  # the others are the compiler's
                house.find(source, 1, f"defines {name}, as a library does")


directories = [directory for directory in house.LIBRARIES if house.files([directory], {".c"})]
libraries = {directory: build / directory / f"lib{Path(directory).name}.a" for directory in directories}
missing = [str(path) for path in libraries.values() if not path.exists()]
objects = {source: object_of(source) for source in house.files(["ringctl"], {".c"})}
missing += [str(source) for source, path in objects.items() if path is None]
if missing:
    house.skip(f"not built: {', '.join(missing)}")
found = symbols(libraries)
for i, directory in enumerate(directories):
    for above in directories[i + 1:]:
        for name, where in sorted(found[directory][1].items()):
            if name in found[above][0] and name not in found[directory][0]:
                house.find(f"{directory}/{where.replace('.o', '.c')}", 1, f"calls {name} of {above}")
linked = [directory for directory in directories if not directory.startswith("server/") or directory in ("server/journal", "server/resp")]
check_ringctl(objects, {name for directory in linked for name in found[directory][0]})
print(f"{len(directories)} libraries, {len(objects)} objects of ringctl")
house.finish()
