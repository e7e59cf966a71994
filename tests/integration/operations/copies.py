"""What a cluster or a backup holds, read without the code that makes copies, and random writes."""
import gzip
import hashlib
import json
import pathlib
import random
from typing import Any

from clients.javascript import quorate

# A namespace maps (kind of record, name, member) to a value.
Records = dict[tuple[str, str, str], Any]
Data = dict[str, Records]
KEYS = "abcde"
OPS = {"put": "key", "delete": "key", "append": "timeline", "delete-entry": "timeline",
       "add-elements": "set", "remove-elements": "set", "add": "counter",
       "delete-counter": "counter"}


def read_cluster(client: Any, names: list[str]) -> Data:
    data: Data = {name: {} for name in names}
    for name, records in data.items():
        for page in client.follow_changes(name):
            for one in page.changes:
                value = getattr(one.value, "text", one.value)
                records[one.kind, one.name, one.member or ""] = value
            if page.position:
                break
    return {name: {place: value for place, value in records.items() if value is not None}
            for name, records in data.items()}


def read_backup(folder: pathlib.Path, only: str | None = None) -> Data:
    """Raises OSError if a file of its chain is missing."""
    manifest = json.loads((folder / "manifest.json").read_text())
    data = {}
    for entry in (one for one in manifest["namespaces"] if only in (None, one["name"])):
        name = entry["name"]
        records = data[name] = {} if "changes" not in entry else \
            read_backup(folder / manifest["since"]["directory"], name)[name]
        files = [*entry.get("files", [entry]), *filter(None, [entry.get("amendment")])]
        for line in b"".join(gzip.decompress((folder / one["file"]).read_bytes())
                             for one in files).splitlines():
            item = json.loads(line)
            kind = OPS[item["op"]]
            member = item.get("id") or item["idempotency-key"] if kind == "timeline" else ""
            for member in item.get("elements", [member]):
                records[kind, item["key"], member] = item.get("value", item.get("by", member))
                if item["op"].startswith(("delete", "remove")):
                    del records[kind, item["key"], member]
    return data


def write_manifest(folder: pathlib.Path, manifest: dict[str, Any]) -> None:
    """Gives it the checksum that it needs after a change."""
    manifest = {name: value for name, value in manifest.items() if name != "checksum"}
    checksum = hashlib.sha256(json.dumps(manifest, sort_keys=True).encode()).hexdigest()
    (folder / "manifest.json").write_text(json.dumps({**manifest, "checksum": checksum}))


class Writer:
    """Writes to a cluster, and to `data`, its own record of that cluster. No value comes twice."""

    def __init__(self, client: Any, chance: random.Random) -> None:
        self.client, self.chance, self.count = client, chance, 0

    def write(self, data: Data, kinds: dict[str, str]) -> None:
        name, key = self.chance.choice(sorted(data)), self.chance.choice(KEYS)
        self.count += 1
        if kinds[name] == "cas" and self.chance.random() < 0.7:
            self._transfer(data, [one for one in sorted(data) if kinds[one] == "cas"])
        elif kinds[name] == "crdt" and self.chance.random() < 0.8:
            self._change_collection(data[name], name, key)
        elif self.chance.random() < 0.3:
            self.client.delete(name, key)
            data[name].pop(("key", key, ""), None)
        else:
            value = f"value {self.count} " + "x" * self.chance.choice([0, 0, 0, 400, 70000])
            self.client.put(name, key, value, ttl=self.chance.choice([None, 86400]))
            data[name]["key", key, ""] = value

    def _transfer(self, data: Data, banks: list[str]) -> None:
        accounts = [(self.chance.choice(banks), f"account/{key}", sign * self.count)
                    for key, sign in zip(self.chance.sample(KEYS, 2), (-1, 1))]
        self.client.transaction({"op": "add", "ns": name, "key": key, "by": by}
                                for name, key, by in accounts)
        for name, key, by in accounts:
            data[name]["key", key, ""] = str(int(data[name].get(("key", key, ""), 0)) + by)

    def _change_collection(self, records: Records, name: str, key: str) -> None:
        client, text = self.client, f"text {self.count}"
        old = [place for place in records if place[0] != "key"]
        if old and self.chance.random() < 0.3:
            kind, key, member = place = self.chance.choice(old)
            del records[place]
            {"timeline": lambda: client.delete_entry(name, key, member),
             "set": lambda: client.remove_elements(name, key, [member]),
             "counter": lambda: client.delete_counter(name, key)}[kind]()
        elif (kind := self.chance.choice(["timeline", "set", "counter"])) == "timeline":
            records[kind, key, client.append(name, key, text)] = text
        elif kind == "set":
            client.add_elements(name, key, [text])
            records[kind, key, text] = text
        else:
            total = records.get((kind, key, ""), 0)
            by = -total if total and self.chance.random() < 0.3 else self.count
            client.add(name, key, by)
            records[kind, key, ""] = total + by


def connect_client(cluster: Any, closing: str = "mirror") -> Any:
    """By default it may read a mirror's copy, and write only what is open."""
    return quorate.Quorate(f"http://127.0.0.1:{cluster.proxies[0].http_port}", timeout=120,
                           headers=lambda: {"Quorate-Closing": closing})


def connect_meddler(cluster: Any, namespace: str) -> Any:
    """It writes even into a closed copy, as any client can where a mirror is unable to close."""
    listed = json.loads(cluster.proxies[0].get("/v1/namespaces")[2])
    return connect_client(cluster, *[one["id"] for one in listed.get("closings", [])
                                     if one["namespace"] == namespace and "command" in one])
