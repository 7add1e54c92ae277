"""t/house/links.py: each link between documents leads to a file and a heading that are there, also among the documents that are installed."""

import os
import re
from pathlib import Path

import house

LINK = re.compile(r"\]\(([^)\s]+)\)")
PAGE_NAME = re.compile(r"(?:\bdoc/[a-z/]*|(?<=see )|(?<= in ))[a-z-]+\.md\b")
HEADING = re.compile(r"^#+ +(.*)$")


def anchors(path):
    """The names that a page gives its headings."""
    found = set()
    for line in path.read_text(encoding="utf-8").splitlines():
        match = HEADING.match(line)
        if match:
            found.add(re.sub(r"[^\w\- ]", "", match.group(1).lower()).replace(" ", "-"))
    return found


def check(name, text, folder, installed=None):
    """TEXT stands at NAME below FOLDER. With INSTALLED only these files are there."""
    for number, line in enumerate(text.splitlines(), 1):
        for target in LINK.findall(line):
            if "://" in target:
                continue
            file, _, anchor = target.partition("#")
            at = os.path.normpath(os.path.join(os.path.dirname(name), file)) if file else name
            if installed is not None and at not in installed:
                house.find(name, number, f"{target} is not installed beside it")
            elif not (folder / at).exists():
                house.find(name, number, f"there is no {target}")
            elif anchor and at.endswith(".md") and anchor not in anchors(folder / at):
                house.find(name, number, f"{at} has no heading #{anchor}")


for path in [*house.files(house.ALL, {".md"}), Path("README.md"), Path("CONTRIBUTING.md"), Path("SECURITY.md")]:
    if (house.root / path).exists():
        check(str(path), (house.root / path).read_text(encoding="utf-8"), house.root)

makefile = house.root / "doc" / "Makefile.inc"
listed = re.search(r"^nobase_dist_doc_DATA = ((?:.*\\\n)*.*)", makefile.read_text(encoding="utf-8"), flags=re.M) if makefile.exists() else None
readme = Path(os.environ.get("RC_BUILDDIR", ".")) / "doc" / "installed" / "README.md"
if listed and readme.exists():
    installed = [*listed.group(1).replace("\\", " ").split(), "README.md"]
    for name in installed:
        if name.endswith(".md"):
            text = readme.read_text(encoding="utf-8") if name == "README.md" else (house.root / name).read_text(encoding="utf-8")
            check(name, text, house.root, installed)

# Each case that a mode leaves out exists, and so does the heading that rules it out.
left_out = Path("t/lib/modes.txt")
for number, line in house.lines(left_out) if (house.root / left_out).exists() else ():
    if line.strip() and not line.startswith("#"):
        what, link, _ = line.split(" | ")
        _, scripts, *cases = what.split()
        page, heading = link.split("#")
        if not (house.root / page).exists() or heading not in anchors(house.root / page):
            house.find(left_out, number, f"there is no {link}")
        words = {word for script in house.root.glob(scripts) for word in re.findall(r"\w+", script.read_text(encoding="utf-8"))}
        for case in sorted(set(cases) - words):
            house.find(left_out, number, f"{scripts} has no case {case}")

# Messages, alerts and comments name pages without a link.
pages = {path.name for path in house.files(["doc"], {".md"})}
for path in house.files(house.ALL, {".c", ".h", ".yml", ".yaml", ".txt", ".1"}):
    for number, line in house.lines(path):
        for name in PAGE_NAME.findall(line):
            if name not in pages and not (house.root / name).exists():
                house.find(path, number, f"there is no page {name}")
house.finish()
