"""script/release.d/components.py ROOT VERSION DEPENDS: prints the components of a release and their licences, as CSV.

ROOT is the file system of a container image, and DEPENDS is that field of the Debian package. The licences
of a Debian package are those that its copyright file names, for any of its files."""

import csv
import re
import subprocess
import sys
from pathlib import Path

COLUMNS = ("component", "version", "source", "use", "licences", "licence text")
# The programs include code of these, which no package of the image provides.
COMPILED_IN = (
    ("libgcc", "16", "GCC", "compiled in", "GPL-3.0-or-later WITH GCC-exception-3.1", ""),
    ("sys/sdt.h", "", "SystemTap", "compiled in", "CC0-1.0", ""),
)


def licences(text: str) -> str:
    """A copyright file in free form has no License fields, but may refer to the common licences."""
    names = re.findall(r"(?m)^License: *(\S.*?) *$", text) or re.findall(r"/common-licenses/([\w.-]*\w)", text)
    return "; ".join(dict.fromkeys(names)) or "see the licence text"


def packages(root: Path) -> list[list[str]]:
    """Returns the name, version and source package of each installed package."""
    fields = r"${db:Status-Status} ${Package} ${Version} ${source:Package}\n"
    lines = subprocess.check_output(["dpkg-query", f"--admindir={root}/var/lib/dpkg", "--show", f"--showformat={fields}"], text=True)
    return [line.split()[1:] for line in lines.splitlines() if line.startswith("installed ")]


def main(root: Path, version: str, depends: str) -> None:
    required = set(re.findall(r"(?:^|[,|]) *([a-z0-9+.-]+)", depends))
    rows = csv.writer(sys.stdout, lineterminator="\n")
    rows.writerows([COLUMNS, ("ringcache", version, "ringcache", "product", "BSD-3-Clause", "/usr/share/doc/ringcache/copyright"), *COMPILED_IN])
    for name, package_version, source in sorted(packages(root), key=lambda package: package[0] not in required):
        path = f"usr/share/doc/{name}/copyright"
        text = (root / path).read_text(encoding="utf-8", errors="replace")
        rows.writerow((name, package_version, source, "required" if name in required else "image", licences(text), "/" + path))


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(Path(sys.argv[1]), sys.argv[2], sys.argv[3])
