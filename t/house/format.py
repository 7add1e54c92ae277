"""t/house/format.py: the C code is as clang-format with the tree's .clang-format would write it. linters.py has the version.

Tables (tbl/) are exempt: their columns are set by hand. make format rewrites what is not in form."""

import house
from linters import Linter

linter = Linter("clang-format")
sources = [path for path in house.files(house.CODE, {".c", ".h"}) if "tbl" not in path.parts]
lines = linter.complaints(linter.run("--dry-run", "-Werror", *sources))
linter.report([line for line in lines if "clang-format-violations" in line] or lines)
house.finish()
