"""Saves the names, hashes and rights of the cluster's tokens in a backup, and brings them back.

Neither takes a right that the user lacks. A backup has the tokens only if its user can list them
anyway, and a restore adds them as quorate token add would.

A backup of all namespaces asks for the list, so without the right `grant` it leaves a harmless
access.refused in the proxy's log. A token stays revoked if the cluster knows that, or
any backup beside the one that is restored.
"""
import contextlib
import os
import pathlib
from typing import Iterable, List, Optional

from quorate_command.cluster.client import Client, Failure, printable, until_refused
from quorate_command.cluster.connections import Connections
from quorate_command.cluster.tokens import ID_DIGITS, TOKENS, ask_for_tokens, await_proxies
from quorate_command.cluster.wire import Document, moment, now
from quorate_command.copies.directory.archive import Archive
from quorate_command.copies.directory.shelf import is_backup_name
from quorate_command.copies.restore.neighbours import find_neighbours
from quorate_command.terminal.progress import quantity, warn

MEMBERS = ("sha256", "name", "settings")
# These come from the cluster file. Those of a lost cluster must not work in its successor.
MACHINES = ("quorate-machine", "quorate-backup")


def _read_proxy_copy(folder: pathlib.Path, cluster: str) -> List[Document]:
    """The proxy writes no file until there is a token. Revoked ones have no settings."""
    name = f"TOKENS-{cluster}"
    lines = (folder / name).read_text().splitlines() if name in os.listdir(folder) else []
    return [dict(zip(MEMBERS, line.split(" ", 2))) for line in lines]


def _list_tokens(connections: Connections, cluster: str, is_all: bool) -> Optional[List[Document]]:
    """The hourly job lacks the right grant, but runs as the user of its machine's proxy."""
    if folder := os.environ.get("QUORATE_BACKUP_TOKENS"):
        return _read_proxy_copy(pathlib.Path(folder), cluster)
    with until_refused("access-off", "forbidden", "unauthenticated", "not-found"):
        if is_all:
            tokens = connections.call(lambda client: client.get(TOKENS), patience=5)["tokens"]
            if any("settings" not in one and not one["revoked"] for one in tokens):
                raise Failure("the proxy is of a release that does not list their exact rights")
            return list(tokens)
    return None


def save_tokens(connections: Connections, cluster: str, is_all: bool) -> Document:
    """Returns members for the manifest. `is_all` says that all namespaces are backed up."""
    began = moment(now())
    try:
        tokens = _list_tokens(connections, cluster, is_all)
    except (Failure, OSError) as failure:
        warn(f"the backup lacks the cluster's tokens: {failure}")
        return {}
    return {} if tokens is None else {
        "tokens_as_of": began,
        "tokens": [{member: one[member].strip() for member in MEMBERS} for one in tokens
                   if "settings" in one and one["name"] not in MACHINES],
        # There can be 50,000 of them, so they take as little room as possible.
        "revoked_tokens": " ".join(one["sha256"][:ID_DIGITS] for one in tokens
                                   if "settings" not in one)}


def _tell(heading: str, tokens: List[Document]) -> None:
    if tokens:
        print(heading, *(printable(f"  {one['name']}  {one['sha256'][:ID_DIGITS]}  "
                                   f"{one['settings']}") for one in tokens), sep="\n", flush=True)


class SavedTokens:
    """The newest list of tokens that is known of the backups that are being restored."""

    def __init__(self, archives: Iterable[Archive]) -> None:
        self._archives = list(archives)
        self._take_newest(self._archives)

    def _take_newest(self, archives: List[Archive]) -> None:
        manifests: List[Document] = [{}, *(one.manifest for one in archives)]
        newest = max(manifests, key=lambda manifest: manifest.get("tokens_as_of", ""))
        self._as_of, self._tokens = newest.get("tokens_as_of", ""), newest.get("tokens", [])

    def _catch_up(self, directory: str) -> None:
        """Any backup may take a token away, even one of a cluster that has succeeded this one. Only
        the cluster's own directories of --keep may add one, since others may be a stranger's."""
        others = find_neighbours(directory, self._archives, self._as_of)
        origins = {one.origin for one in self._archives
                   if one.origin and is_backup_name(one.folder.name)}
        self._take_newest(self._archives + [one for one in others if one.origin in origins
                                            and is_backup_name(one.folder.name)])
        revoked = {word for one in others
                   for word in str(one.manifest.get("revoked_tokens", "")).split()}
        _tell("Left out, because another backup knows that they were revoked:",
              [one for one in self._tokens if one["sha256"][:ID_DIGITS] in revoked])
        self._tokens = [one for one in self._tokens if one["sha256"][:ID_DIGITS] not in revoked]

    def prepare(self, client: Client, directory: str) -> None:
        """Looks for later lists. Fails if there is no list, or if the user may add no tokens."""
        if not self._as_of:
            raise Failure("this backup has no list of tokens: it was made without the right grant, "
                          "with --namespace, or by an earlier release\n  What to do: leave out "
                          "--tokens. Then add each with quorate token add --token-file.")
        ask_for_tokens(client)
        self._catch_up(directory)

    def tell_missing(self, client: Client) -> None:
        with contextlib.suppress(Failure):  # Without the right grant, there is no telling.
            known = {one["sha256"] for one in client.get(TOKENS)["tokens"]}
            self._tokens = [one for one in self._tokens if one["sha256"] not in known]
            if not known and not self._as_of:
                print("Neither the backup nor the cluster has tokens. To bring one back: quorate "
                      "token add --token-file")
        _tell(f"Not restored without --tokens, and valid as of {self._as_of}:", self._tokens)

    def restore(self, client: Client) -> None:
        revoked = {one["sha256"]: one["revoked"] for one in ask_for_tokens(client)["tokens"]}
        new = [one for one in self._tokens if one["sha256"] not in revoked]
        # An interrupted run may have added some, and its list may never have been seen.
        _tell(f"Adding the tokens that were valid as of {self._as_of}. If you have revoked one "
              "since, revoke it again:",
              [one for one in self._tokens if not revoked.get(one["sha256"])])
        for one in new:  # Several may have the same name, which one request does not allow.
            ask_for_tokens(client, f'identities = ({{ name = "{one["name"]}"; tokens = '
                                   f'"{one["sha256"]}"; {one["settings"]} }});'.encode())
        print(f"Restored {quantity(len(new), 'tokens')}.")
        _tell("These stay revoked:", [one for one in self._tokens if revoked.get(one["sha256"])])
        for line in await_proxies(client, 20):
            warn(line.strip())
