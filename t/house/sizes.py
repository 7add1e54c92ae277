"""t/house/sizes.py: no file above 800 lines, no function above 80, and the median of all functions is told.

Stricter in the rooms of server: no file above 700 lines, no function above 60. Each source directory has a README.

The rows of a constant table inside a function are data and do not count."""

import re
import statistics

import house

FILE_MAX = 800
FUNCTION_MAX = 80
SERVER_FILE_MAX = 700
SERVER_FUNCTION_MAX = 60
# The most sources and headers at the top of a directory.
TOP_MAX = {"server/resp": 35, "slab": 90}
NAME = re.compile(r"(\w+)\(")
TABLE = re.compile(r"\tstatic const .*\{$")


def functions(path):
    """Name, first line and length of each function: from its name in column 1 to its '}' in column 1."""
    name, begin, table, rows = None, 0, None, 0
    for number, line in house.code_lines(path):
        match = NAME.match(line)
        if match and not line.rstrip().endswith(";"):
            name, begin, rows = match.group(1), number, 0
        elif name and TABLE.match(line):
            table = number
        elif table and line.startswith("\t};"):
            rows += number - table - 1
            table = None
        elif line.startswith("}") and name:
            yield name, begin, number - begin + 1 - rows
            name = None
        elif line.rstrip().endswith(";") and not line[:1].isspace():
            name = None


lengths = []
for path in house.files(house.CODE, {".c", ".h", ".py", ".sh"}):
    in_server = path.parts[0] == "server"
    count, most = len(house.lines(path)), SERVER_FILE_MAX if in_server else FILE_MAX
    if count > most:
        house.find(path, count, f"{count} lines, {most} are the most")
    if path.suffix not in (".c", ".h"):
        continue
    for name, begin, length in functions(path):
        if path.parts[0] != "t":
            lengths.append(length)
        most = SERVER_FUNCTION_MAX if in_server else FUNCTION_MAX
        if length > most:
            house.find(path, begin, f"{name} has {length} lines, {most} are the most")
for directory in (*house.LIBRARIES, "ringctl", "bench"):
    if house.files([directory], {".c"}) and not (house.root / directory / "README.md").exists():
        house.find(directory, 1, "has no README.md")
for directory, most in TOP_MAX.items():
    count = len(list((house.root / directory).glob("*.[ch]")))
    if count > most:
        house.find(directory, 1, f"{count} sources and headers, {most} are the most: move a subject into a subdirectory")
if lengths:
    print(f"{len(lengths)} functions, median {statistics.median(lengths):.0f} lines")
house.finish()
