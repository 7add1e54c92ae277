"""script/rotation.py: chooses the parts for `script/test long rotate`, from the last run of each part.

    rotation.py FILE next SECONDS PART...                 print the part to run next, or nothing if none fits into SECONDS
    rotation.py FILE first PART...                        print the part that has waited longest
    rotation.py FILE record PART SECONDS OUTCOME COMMIT   record that PART has just run
"""

import sys
from datetime import datetime, timezone
from pathlib import Path
from typing import NamedTuple

HEADER = """\
# The last run of each part of script/test long: end, seconds without the shared builds, outcome, and commit.
# A commit with "+" had uncommitted changes, and "-" is an unknown commit.
# script/test writes this file. Commit it, so that `script/test long rotate` continues in other clones.
"""
TIME_FORMAT = "%Y-%m-%dT%H:%M:%SZ"


class Run(NamedTuple):
    end: datetime
    seconds: int
    outcome: str
    commit: str = "-"


# A part that has never run comes first, and fits as long as any time is left.
NEVER = Run(datetime.min, 0, "")


def load(path: Path) -> dict[str, Run]:
    """If a part has several lines, the latest run counts. So appending one file to another merges them."""
    runs: dict[str, Run] = {}
    text = path.read_text(encoding="utf-8-sig", errors="replace") if path.exists() else ""
    for number, line in enumerate(text.splitlines(), 1):
        if words := line.partition("#")[0].split():
            try:
                part, end, seconds, *rest = words
                runs[part] = max(runs.get(part, NEVER), Run(datetime.strptime(end, TIME_FORMAT), int(seconds), *rest))
            except (TypeError, ValueError):
                sys.exit(f"{path}:{number}: expected PART YYYY-MM-DDTHH:MM:SSZ SECONDS OUTCOME COMMIT; correct or delete the line")
    return runs


def save(path: Path, runs: dict[str, Run]) -> None:
    rows = (f"{part:21} {run.end:{TIME_FORMAT}} {run.seconds:5} {run.outcome:6} {run.commit}\n" for part, run in sorted(runs.items()))
    path.write_text(HEADER + "".join(rows), encoding="utf-8")


def record(path: Path, part: str, seconds: int, outcome: str, commit: str) -> None:
    runs = load(path)
    # A run that has failed or skipped tests may have ended early.
    if outcome != "passed" and part in runs:
        seconds = max(seconds, runs[part].seconds)
    save(path, runs | {part: Run(datetime.now(timezone.utc), seconds, outcome, commit)})


def oldest(runs: dict[str, Run], parts: list[str]) -> str:
    return min(parts, key=lambda part: runs.get(part, NEVER).end, default="")


def fitting(runs: dict[str, Run], parts: list[str], seconds: int) -> list[str]:
    """A part fits if the rotation ends closer to its target time with the part than without it."""
    return [part for part in parts if runs.get(part, NEVER).seconds < 2 * seconds]


def main(arguments: list[str]) -> None:
    match arguments:
        case [file, "first", *parts]:
            print(oldest(load(Path(file)), parts))
        case [file, "next", seconds, *parts]:
            runs = load(Path(file))
            print(oldest(runs, fitting(runs, parts, int(seconds))))
        case [file, "record", part, seconds, outcome, commit]:
            record(Path(file), part, int(seconds), outcome, commit)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main(sys.argv[1:])
