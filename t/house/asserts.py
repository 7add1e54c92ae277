"""t/house/asserts.py: an assert checks a state, a thread, a lock or a range.

An assert that only checks a pointer for NULL adds nothing to the crash that would follow."""

import re

import house

POINTER = re.compile(r"\bASSERT\(\w+(?:(?:->|\.)\w+)* != NULL\);")

for path in house.files(house.LAYERS, {".c", ".h"}):
    for number, line in house.code_lines(path):
        if POINTER.search(line):
            house.find(path, number, "an assert that only says a pointer is not NULL")
house.finish()
