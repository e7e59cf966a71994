"""seconds.py TOOK BUILD...: says where the processor time went in a run that took TOOK seconds.

It reads what support/meter has written into the folder `seconds` of each build, and lists every
test in seconds.txt beside the builds.
"""
import collections
import pathlib
import re
import sys

COSTLIEST = 10


def read_seconds(path: pathlib.Path) -> float:
    """Adds up what the shell's `times` prints."""
    return sum(60 * int(minutes) + float(seconds.replace(",", "."))
               for minutes, seconds in re.findall(r"(\d+)m([\d.,]+)s", path.read_text()))


def main() -> None:
    builds = [pathlib.Path(word) for word in sys.argv[2:]]
    costs = sorted(((read_seconds(path), build.name, path.name)
                    for build in builds for path in build.glob("seconds/*")), reverse=True)
    kinds: dict[str, dict[str, float]] = collections.defaultdict(
        lambda: {build.name: 0.0 for build in builds})
    for seconds, preset, name in costs:
        kinds[name.split(".")[0]][preset] += seconds
        kinds["all"][preset] += seconds
    print("\nprocessor seconds " + "".join(f"{build.name:>9}" for build in builds) + "      all")
    for kind, row in sorted(kinds.items(), key=lambda row: sum(row[1].values())):
        print(f"{kind:18}" + "".join(f"{cell:9.0f}" for cell in [*row.values(), sum(row.values())]))
    lines = [f"{seconds:7.1f} {name} ({preset})" for seconds, preset, name in costs
             if name != "build"]
    listed = builds[0].parent / "seconds.txt"
    listed.write_text("".join(f"{line}\n" for line in lines))
    print(f"the costliest tests (all are in {listed}):", *lines[:COSTLIEST], sep="\n")
    print(f"the run took {int(sys.argv[1]) / 60:.1f} minutes")


if __name__ == "__main__":
    main()
