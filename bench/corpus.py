#!/usr/bin/python3
"""Make files of real JSON and HTML values, for ringbench --values and bench/capacity.

The values come from Debian packages, which are downloaded and unpacked but not installed:
minified objects of botocore's API descriptions, and parts of the manuals of Node.js, Python and
PostgreSQL. No value occurs twice. One more file has random bytes of the same sizes.
Each record is a 4-byte little-endian length and the value.
"""

import argparse
import json
import random
import re
import struct
import subprocess
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path

PACKAGES = ["python3-botocore", "nodejs-doc", "python3.11-doc", "postgresql-doc-15"]
TITLES = {"json-small": "JSON, 200-500 B", "json": "JSON, 0.5-2 KB", "html": "HTML, 0.5-2 KB"}
SMALL, MEDIUM = range(200, 501), range(512, 2049)
SECTION = re.compile(rb"(?=<(?:h[1-6]|dl|table)[ >])")


def json_objects(node: object, sizes: range) -> Iterator[bytes]:
    """Yields the outermost objects that have one of SIZES."""
    if isinstance(node, dict):
        text = json.dumps(node, separators=(",", ":"), ensure_ascii=False).encode()
        if len(text) in sizes:
            yield text
        elif len(text) >= sizes.stop:
            yield from json_objects(list(node.values()), sizes)
    elif isinstance(node, list):
        for child in node:
            yield from json_objects(child, sizes)


def files(root: Path, pattern: str) -> Iterator[bytes]:
    return (path.read_bytes() for path in root.rglob(pattern) if not path.is_symlink() and path.name != "all.html")


def write(path: Path, values: Iterable[bytes]) -> None:
    distinct = sorted(set(values))
    random.Random(1).shuffle(distinct)
    path.write_bytes(b"".join(struct.pack("<I", len(value)) + value for value in distinct))


def read(path: Path) -> list[bytes]:
    data, offset, values = path.read_bytes(), 0, []
    while offset < len(data):
        start = offset + 4
        offset = start + struct.unpack_from("<I", data, offset)[0]
        values.append(data[start:offset])
    return values


def make(directory: Path) -> dict[str, Path]:
    """Returns the files by name, and makes them first if one is missing."""
    paths = {name: directory / f"{name}.bin" for name in [*TITLES, "random"]}
    if all(path.exists() for path in paths.values()):
        return paths
    directory.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as temporary:
        root = Path(temporary)
        subprocess.run(["apt-get", "-qq", "download", *PACKAGES], cwd=root, check=True)
        for package in list(root.glob("*.deb")):
            subprocess.run(["dpkg-deb", "-x", package, root], check=True)
        services = [json.loads(text) for text in files(root, "service-2.json")]
        write(paths["json-small"], json_objects(services, SMALL))
        write(paths["json"], json_objects(services, MEDIUM))
        write(paths["html"], (part for page in files(root, "*.html") for part in SECTION.split(page) if len(part) in MEDIUM))
    write(paths["random"], map(random.Random(1).randbytes, map(len, read(paths["json"]))))
    return paths


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("directory", type=Path, help="where to write the files")
    for path in make(parser.parse_args().directory).values():
        values = read(path)
        print(f"{path}: {len(values)} values, mean {sum(map(len, values)) // len(values)} bytes")


if __name__ == "__main__":
    main()
