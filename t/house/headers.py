"""t/house/headers.py: every header compiles alone and twice. X-macro tables (tbl/) are no headers.

The short form leaves out a header that its own source includes first, because clang-tidy compiles that alone."""

import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import house

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from forms import FULL  # noqa: E402

command = shlex.split(os.environ.get("CC", "cc")) + [
    "-std=gnu23",
    "-D_GNU_SOURCE",
    "-Wall",
    "-Wextra",
    "-Werror",
    "-Wno-unused-function",
    "-fsyntax-only",
    f"-I{house.root}",
    f"-I{os.environ.get('RC_BUILDDIR', '.')}",
]
command += shlex.split(os.environ.get("RC_LIB_CFLAGS", "")) + ["-x", "c", "-"]


def compile_alone(path):
    text = f'#include "{path}"\n#include "{path}"\n'
    return path, subprocess.run(command, input=text, capture_output=True, text=True, check=False)


def is_included_first(path):
    source = house.root / path.with_suffix(".c")
    return source.exists() and re.findall(r"#include .(.*).", source.read_text(encoding="utf-8"))[:1] == [str(path)]


headers = [p for p in house.files(house.CODE, {".h"}) if "tbl" not in p.parts]
headers = [p for p in headers if str(p) != "base/banned.h" and (FULL or not is_included_first(p))]
with ThreadPoolExecutor(2) as pool:
    for path, result in pool.map(compile_alone, headers):
        if result.returncode != 0:
            house.find(path, 1, "does not compile alone:\n" + result.stderr)
print(f"{len(headers)} headers")
house.finish()
