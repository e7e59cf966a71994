"""Reads what /metrics says, as strictly as Prometheus does."""
import re

_SAMPLE = re.compile(r'^([a-zA-Z_:][a-zA-Z0-9_:]*)(?:\{((?:[a-zA-Z_][a-zA-Z0-9_]*="'
                     r'(?:\\.|[^"\\])*",?)*)\})? (\S+)$')


def parse_metrics(text):
    """{name: {labels: value}} of Prometheus' text format 0.0.4; raises for what it would refuse."""
    samples, kinds, closed, current = {}, {}, set(), None
    assert text.endswith("\n")
    for line in text.split("\n")[:-1]:
        if line.startswith("# TYPE "):
            _, _, name, kind = line.split(" ")
            assert kind in ("counter", "gauge", "histogram"), line
            assert name not in kinds, f"second TYPE of {name}"
            kinds[name] = kind
        elif line.startswith("#"):
            assert line.startswith("# HELP "), line
        else:
            match = _SAMPLE.match(line)
            assert match, f"not a sample: {line!r}"
            name, labels, value = match.groups()
            family = re.sub(r"_(bucket|sum|count)$", "", name)
            family = family if kinds.get(family) == "histogram" else name
            assert family in kinds, f"no TYPE of {name}"
            if family != current:
                assert family not in closed, f"samples of {family} are not together"
                closed.add(family)
                current = family
            group = samples.setdefault(name, {})
            assert (labels or "") not in group, f"twice: {line}"
            group[labels or ""] = float(value)
    check_histograms(samples, kinds)
    return samples


def check_histograms(samples, kinds):
    for family in (name for name, kind in kinds.items() if kind == "histogram"):
        for labels, count in samples.get(family + "_count", {}).items():
            rest = set(filter(None, labels.split(",")))
            buckets = [value for bucket, value in samples[family + "_bucket"].items()
                       if {x for x in bucket.split(",") if x and not x.startswith("le=")} == rest]
            assert buckets == sorted(buckets), f"{family} is not cumulative"
            assert buckets[-1] == count, f"{family}: +Inf is not the count"
