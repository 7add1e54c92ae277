"""t/kubernetes/kubernetes.py: runs the Helm chart on a Kubernetes cluster of its own. See README.md."""

import argparse
import fcntl
import itertools
import os
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[1:1] = [str(HERE.parent / "lib"), str(HERE.parent / "upgrade")]

import expected_skips
import harness
import needs
import release
import sandbox
import testlib


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", default=os.environ.get("CASES") or "*", help="cases, patterns or files, separated by commas (default: $CASES, or all)")
    parser.add_argument("--jobs", type=int, default=os.environ.get("CASES_AT_ONCE") or 4, help="cases at once (default: $CASES_AT_ONCE, or 4)")
    parser.add_argument("--shard", default=os.environ.get("CASES_SHARD"), help="I/N: every Nth case, from the Ith on (default: $CASES_SHARD)")
    parser.add_argument("--list", action="store_true", help="list the cases, with their files and expected durations")
    parser.add_argument("--seed")
    arguments = parser.parse_args()
    if arguments.jobs < 1:
        parser.error("--jobs must be at least 1")
    return arguments


def claim_log_directory(build, shard):
    """An empty directory that no other shard or concurrent run uses. Its lock lasts as long as this process."""
    name = "logs-" + shard.partition("/")[0] if shard else "logs"
    for number in itertools.count(1):
        directory = build / "t/kubernetes" / (name if number == 1 else "%s.%d" % (name, number))
        directory.mkdir(parents=True, exist_ok=True)
        try:
            fcntl.flock(os.open(directory, os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            continue
        for log in directory.iterdir():
            log.unlink()
        return directory


def release_files():
    """The variables RELEASE_CHART and RELEASE_IMAGE with absolute paths, or an empty dictionary."""
    files = {name: Path(os.environ[name]).resolve() for name in ("RELEASE_CHART", "RELEASE_IMAGE") if os.environ.get(name)}
    if len(files) == 1:
        sys.exit("set both RELEASE_CHART and RELEASE_IMAGE, or neither")
    for name, path in files.items():
        if not path.is_file():
            sys.exit("%s: %s is not a file" % (name, path))
    return files


def main():
    arguments = parse_arguments()
    cases = harness.select(arguments.only)
    if arguments.shard:
        cases = harness.shard_of(cases, arguments.shard)
    if arguments.list:
        for case in cases:
            print("%-44s %-20s %4d s" % (case.name, case.file, case.seconds))
        return 0
    images = release_files()
    if images and [case.name for case in cases] != ["released"]:
        sys.exit("RELEASE_CHART and RELEASE_IMAGE require CASES=released")
    if obstacle := needs.obstacle():
        # A release must not pass untested.
        (sys.exit if images else testlib.skip)(obstacle)
    source = os.environ["srcdir"] = str(HERE.parent.parent)
    if images:
        build = Path(source, "build")
    else:
        build = Path(testlib.ringcached_path()).resolve().parent
        images = {"NEW_BUILD": build, "RINGCACHED": build / "ringcached",
                  "OLD_BUILD": "" if expected_skips.lacks_history() else release.programs(harness.OLD_VERSION)}
    seed = testlib.seed_from(arguments)
    print("seed %d (repeat with --seed %d)" % (seed, seed), flush=True)
    # Nothing else is passed on: no kubeconfig, no setting of Helm, no proxy.
    environment = {
        "PATH": needs.PATH, "TOOLS": needs.TOOLS, "CNI": needs.cni_directory(), "SOURCE": source, **images,
        "LOGS": claim_log_directory(build, arguments.shard), "SEED": str(seed), "LC_ALL": "C.UTF-8", "OPENSSL_CONF": os.devnull,
        "PYTHONPATH": "%s:%s" % (HERE.parent / "lib", HERE.parent / "upgrade"), "PYTHONDONTWRITEBYTECODE": "1", "PYTHONUNBUFFERED": "1",
    }
    names = ",".join(case.name for case in cases)
    return sandbox.run(["bash", HERE / "node.sh", sys.executable, HERE / "runner.py", str(arguments.jobs), names], environment)


if __name__ == "__main__":
    sys.exit(main())
