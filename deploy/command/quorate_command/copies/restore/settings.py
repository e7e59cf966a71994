"""Compares a namespace's settings with those of its original, and restores them.

The commands that add a namespace omit its quota, because the data may exceed it.
"""
import contextlib
from typing import Dict, List

from quorate_command.cluster.client import Client, Failure
from quorate_command.cluster.namespaces import FIXED, as_options, carry_out, format_setting
from quorate_command.cluster.plans import PLANS
from quorate_command.cluster.wire import Document
from quorate_command.copies.backup.taking import SETTINGS


def first_settings(client: Client, entry: Document) -> Document:
    """Returns the settings with which to add a namespace for this entry of a manifest. A quota is
    left out, because the original may have grown beyond it."""
    settings = {name: value for name, value in entry["settings"].items() if name != "bytes_max"}
    quorums = entry.get("quorums")
    if not quorums or quorums["rs"] == quorums["ws"] == quorums["n"] // 2 + 1:
        return settings
    with contextlib.suppress(Failure):  # The token may lack the right watch.
        if client.again().get("/v1/cluster/map")["replicas"] < quorums["n"]:
            return settings
    return {**settings, **quorums}


def _find_differing(namespace: Document, entry: Document) -> Document:
    original, here = {**SETTINGS, **entry["settings"]}, {**SETTINGS, **namespace}
    quorums = entry.get("quorums", {})
    original.update(quorums if quorums.get("n") == here["n"] else
                    {"n": quorums.get("n", here["n"])})
    return {member: value for member, value in original.items() if value != here[member]}


def _find_settable(namespace: Document, entry: Document, differing: Document) -> Document:
    # A fallback is turned off by naming the default level.
    off = {f"{side}_else": entry["settings"].get(side, SETTINGS[side])
           for side in ("read", "write") if differing.get(f"{side}_else", "") is None}
    return {member: value for member, value in {**differing, **off}.items()
            if entry["kind"] == namespace["kind"] and member not in ("n", *FIXED)
            and (value is not None or member in ("ttl", "bytes_max"))}


def tell_settings(client: Client, namespace: Document, entry: Document) -> None:
    """Says how a namespace differs from its original, and how to change what can be changed."""
    name, other = namespace["name"], _find_differing(namespace, entry)
    if other.get("bytes_max") and not namespace.get("bytes_max"):
        print(f"The original of {name} had a quota. To set it here: {client.command} "
              f"namespace set {name} --bytes-max {other.pop('bytes_max')}")
    if not other:
        return
    here = {**SETTINGS, **namespace}
    print(f"The original of {name} had other settings: " + ", ".join(
        f"{member} {format_setting(value)} (here {format_setting(here[member])})"
        for member, value in other.items()) + ".")
    if settable := _find_settable(namespace, entry, other):
        print(f"  To set {'them' if len(settable) == len(other) else 'some of them'} here: "
              f"{client.command} namespace set {name} {' '.join(as_options(settable))}")


def _list_by_name(client: Client) -> Dict[str, Document]:
    return {one["name"]: one for one in client.get("/v1/namespaces")["namespaces"]}


def _change(client: Client, **spec: Document) -> None:
    carry_out(client, client.send("POST", PLANS, spec))


def _set(client: Client, name: str, settings: Document) -> None:
    _change(client, set_namespace={"name": name, **{
        member: 0 if value is None else value for member, value in settings.items()}})
    print(f"Changed the namespace {name}: {' '.join(as_options(settings))}")


def preview_namespaces(there: List[Document], entries: List[Document]) -> List[Document]:
    """Returns as much of what prepare_namespaces() would make as is needed to check the fit."""
    known = {one["name"]: one for one in there}
    for entry in entries:
        one = known.get(entry["name"], {"name": entry["name"], "kind": entry["kind"]})
        known[entry["name"]] = {
            **one, "value_max": max(one.get("value_max", 0), entry["largest_value"])}
    return list(known.values())


def prepare_namespaces(client: Client, entries: List[Document]) -> None:
    """Changes only what the data needs, because the restore may still be refused."""
    for entry in entries:
        if (name := entry["name"]) not in _list_by_name(client):
            _change(client, add_namespace={"name": name, "kind": entry["kind"],
                                           **first_settings(client, entry)})
            print(f"Added the namespace {name}.")
        if _list_by_name(client)[name]["value_max"] < entry["largest_value"]:
            _set(client, name, {"value_max": entry["largest_value"]})


def restore_settings(client: Client, entries: List[Document]) -> Dict[str, Document]:
    """Returns the cluster's namespaces as they are afterwards."""
    there = _list_by_name(client)
    for entry in entries:
        namespace = there[entry["name"]]
        if settable := _find_settable(namespace, entry, _find_differing(namespace, entry)):
            _set(client, entry["name"], settable)
    return _list_by_name(client)
