"""Checks that a cluster's namespaces can take a copy, before anything is written to them."""
from typing import List

from quorate_command.cluster.client import Client, Failure
from quorate_command.cluster.namespaces import adding_command
from quorate_command.cluster.wire import Document
from quorate_command.copies.restore.settings import first_settings
from quorate_command.tables.lines import body_of, key_of
from quorate_command.terminal.formats import size
from quorate_command.terminal.progress import warn

# A record takes about this many bytes besides its key and value. Consensus keeps a history.
RECORD_BYTES = {"cas": 150, "mixed": 150, "lww": 50, "crdt": 80}
# A namespace of the first kind cannot do this for clients that used one of the second.
LOSSES = {("lww", "cas"): "conditions", ("lww", "mixed"): "conditions",
          ("mixed", "cas"): "atomic batches"}


def check_fit(client: Client, there: List[Document], entries: List[Document]) -> List[Document]:
    """Returns the namespace for each entry of a manifest. Raises Failure unless they all fit."""
    known = {one["name"]: one for one in there}
    if missing := [entry for entry in entries if entry["name"] not in known]:
        commands = [adding_command(entry["name"], entry["kind"], first_settings(client, entry))
                    .replace("quorate", client.command, 1) for entry in missing]
        raise Failure(f"the cluster at {client.url} lacks namespaces that the copy needs (or the "
                      "token has no right to them)\n  What to do: add them, and try again:\n    "
                      + "\n    ".join(commands))
    for entry in entries:
        name, namespace = entry["name"], known[entry["name"]]
        kinds = f"the namespace {name} at {client.url} is of kind {namespace['kind']}, and its " \
            f"original of kind {entry['kind']}"
        if (entry["kind"] == "crdt") != (namespace["kind"] == "crdt"):
            raise Failure(f"{kinds}\n  What to do: use a cluster where it is of that kind, or name "
                          "the others with --namespace.")
        if loss := LOSSES.get((namespace["kind"], entry["kind"])):
            warn(f"{kinds}, so it will refuse {loss}")
        if entry["largest_value"] > namespace["value_max"]:
            raise Failure(f"the namespace {name} takes values of up to {namespace['value_max']} "
                          f"bytes, and the copy has one of {entry['largest_value']}\n"
                          f"  What to do: {client.command} namespace set {name} --value-max "
                          f"{entry['largest_value']}")
    return [known[entry["name"]] for entry in entries]


def stored_size(item: Document, kind: str) -> int:
    """Estimates what one record of this line counts against a quota."""
    elements = item.get("elements", [""])
    return RECORD_BYTES[kind] + len(key_of(item)) + len(body_of(item)) + \
        sum(map(len, elements)) // len(elements)


def refuse_for_quota(client: Client, namespace: Document, needs: str) -> Failure:
    return Failure(f"the namespace {namespace['name']} at {client.url} has a quota of "
                   f"{size(namespace.get('bytes_max') or 0)}, and the copy needs {needs}\n"
                   "  What to do: raise the quota, or lift it, and try again:\n"
                   f"    {client.command} namespace set {namespace['name']} --bytes-max none")


def check_quota(client: Client, namespace: Document, needed: int) -> None:
    if needed > (namespace.get("bytes_max") or needed):
        raise refuse_for_quota(client, namespace, f"about {size(needed)}")
