"""Reads the files of deploy/ that describe containers, for Compose and for Kubernetes."""
import json
import re
from typing import Any

import yaml

from cluster import ROOT

FOLDER = ROOT / "deploy" / "container"


def objects(file: str = "kubernetes-by-hand.yaml") -> dict[tuple[str, str], Any]:
    documents = yaml.safe_load_all((FOLDER / file).read_text(encoding="utf-8"))
    return {(one["kind"], one["metadata"]["name"]): one for one in documents}


def health_check(stage: str) -> tuple[list[str], str]:
    """The command by which the image finds out whether its program lives, and the port in it."""
    text = (FOLDER / "Containerfile").read_text(encoding="utf-8")
    part = text.partition(f"AS {stage}\n")[2].partition("\nFROM")[0]
    command = re.search(r"(?m)^HEALTHCHECK .*CMD (\[.*\])$", part)
    assert command is not None
    port = re.search(r":(\d+)/", command[1])
    assert port is not None
    return json.loads(command[1]), port[1]


def probes(name: str) -> list[tuple[str, str]]:
    """(path, scheme) of those by which Kubernetes asks a program."""
    found = []
    for (kind, own_name), one in objects().items():
        if kind == "StatefulSet" and own_name == name:
            container = one["spec"]["template"]["spec"]["containers"][0]
            found = [probe["httpGet"] for key, probe in container.items() if key.endswith("Probe")]
    assert len(found) > 1
    return [(probe["path"], probe.get("scheme", "HTTP")) for probe in found]
