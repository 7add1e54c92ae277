"""script/compile_units.py: speeds up the first build of a tree that is only tested, by compiling several sources at once.

    compile_units.py [MAKE'S ARGUMENTS]    in a configured build directory, before make
    make -f units.mk split                 undoes it

With little optimization, the compiler spends half of its time starting and parsing headers. So the first
object of a unit gets the code of all its sources, and the other objects are empty. If a unit does not
compile, or if one of its files changes later, make compiles its sources one by one.
"""

import collections
import functools
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

UNIT_SOURCES = 16
TARGETS = r"^am_(?:auth|proto|ringctl|server|slab)_\w+_OBJECTS =(.*)"
OBJECT = r"(\S+)\.\$\(OBJEXT\)"
# Some programs link only a few of the objects with these prefixes, without the libraries that the others need.
PARTLY_LINKED = ("auth/auth_sasl", "auth/sasl_", "ringctl/parsers/", "server/region/", "server/resp/hll/", "server/resp/types/")
# Macros, tags (with their space), enumerators, static functions, and declarations.
NAMES = (r"^#define (\w+)|^(?:struct|enum|union)( \w+) \{|^\t([A-Z]\w*)(?:,| =)|^(?:\w.* )?static .*\n(\w+)\("
         r"|^(?!struct \w+;)(?:[a-z]\w*|\}) (?:.*?\W)??(?!__attribute__|format\()(\w+)(?:[\[;(]| =)")
EXPORTED = r"^(?!static)\w.*\n(\w+)\("
WRAPPED = r"(?:--wrap=|_WRAPPED =)([\w \t]+)"


@functools.cache
def found_in(path: Path, pattern: str) -> set[str]:
    text = path.read_text(encoding="utf-8") if path.exists() else ""
    return {match[match.lastindex or 0] for match in re.finditer(pattern, text, re.M)}


@functools.cache
def files_of(top: Path, file: str) -> set[str]:
    """FILE and the project's headers that it reads."""
    return {file}.union(*(files_of(top, header) for header in found_in(top / file, r'^#include "(.*)"')))


def clash(top: Path, these: set[str], those: set[str]) -> bool:
    """Whether a file that is only among THESE has a name of a file that is only among THOSE."""
    names = set().union(*(found_in(top / file, NAMES) for file in these - those))
    return any(not names.isdisjoint(found_in(top / file, NAMES)) for file in those - these)


def units_of(makefile: Path, top: Path) -> Iterator[list[str]]:
    """Groups the sources of each library or program. Yields paths without a suffix."""
    text = makefile.read_text(encoding="utf-8").replace("\\\n", "")
    # A source stays alone if it has its own flags, if two targets list it, or if a test replaces or wraps one of its functions.
    listed = collections.Counter(re.findall(OBJECT, "".join(re.findall(r"(?m)^am_\w+ =.*", text))))
    special = found_in(top / "script/quick_build.mk", r"([\w/]+)\.o\b") | {stem for stem in listed if listed[stem] > 1}
    replaced = set(" ".join(re.findall(WRAPPED, text)).split()).union(*(found_in(path, EXPORTED) for path in top.glob("t/*/*.[ch]")))
    for objects in re.findall(TARGETS, text, re.M):
        units: list[tuple[list[str], set[str]]] = []
        for stem in re.findall(OBJECT, objects):
            source = top / f"{stem}.c"
            if source.exists() and stem not in special and not stem.startswith(PARTLY_LINKED) and not found_in(source, EXPORTED) & replaced:
                files = files_of(top, f"{stem}.c")
                units.append(([], set()))
                stems, read = next(unit for unit in units if len(unit[0]) < UNIT_SOURCES and not clash(top, files, unit[1]))
                stems.append(stem)
                read |= files
        yield from (stems for stems, _ in units if len(stems) > 1)


def main() -> None:
    if any(Path().glob("*/*.o")):
        return
    makefile = Path("Makefile")
    top = Path(*found_in(makefile, r"^srcdir = (.*)"))
    rules = ["split: ; rm -f $(FIRST) units.mk"]
    for first, *others in units_of(makefile, top):
        empty = " ".join(f"{stem}.o" for stem in others)
        rules += [f"{first}.o: private CFLAGS += -Wno-shadow -Wno-deprecated-declarations " + " ".join(f"-include {top}/{stem}.c" for stem in others),
                  f"{empty}: private CC = echo $@: {first}.o >$*.d && cp empty.o $@ && :", f"{empty}: {first}.o", f"units: {empty}", f"FIRST += {first}.o"]
    Path("units.mk").write_text("\n".join(rules) + "\n", encoding="utf-8")
    subprocess.run(["cc", "-c", "-xc", os.devnull, "-o", "empty.o"], check=True)
    with open("units.log", "wb") as log:
        subprocess.run(["make", "-k", f"-j{len(os.sched_getaffinity(0))}", "-fMakefile", "-funits.mk", *sys.argv[1:], "units"],
                       stdout=log, stderr=log, check=False)


if __name__ == "__main__":
    main()
