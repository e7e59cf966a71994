"""Takes an admitted machine into its cluster. Each step looks before it acts, so that a run can be
interrupted anywhere and repeated."""
import argparse
import contextlib
import hashlib
import json
import time
from http.client import HTTPException
from typing import Any, Callable, Dict, List

from quorate_command.cluster import machines
from quorate_command.cluster.client import Failure, Refused, until_refused
from quorate_command.cluster.growing import COPIES, decline, grow_unless_declined
from quorate_command.cluster.plans import PLANS, advice_on_copies, begin_plan, follow_plan
from quorate_command.cluster.stopping import may_stop
from quorate_command.joining import backups, peers
from quorate_command.joining.admission import is_founder
from quorate_command.joining.changes import (PROXIES_MAX, all_named, first_map, next_change,
                                             unique)
from quorate_command.joining.cluster_file import ClusterFile
from quorate_command.joining.machine import new_id, variable_of
from quorate_command.joining.runners import Runner
from quorate_command.local.processes import wait_until

POLL_SECONDS = 1
QUIET_SECONDS = 5  # Shorter waits are normal, and are not mentioned.
CONNECT_SECONDS = 30
PROXY_NAME = variable_of("proxy", "name")


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode(errors="surrogateescape")).hexdigest()


def why_not_found(founders: List[peers.Peer]) -> str:
    """A cluster is founded only while every founder says that it has neither a map nor data."""
    if running := [one.host for one in founders if one.replica and not one.is_waiting]:
        return f"waiting for the proxy of {' or '.join(running)}, on port {peers.HTTPS_PORT}"
    if missing := [one.host + " (which has another file or a wrong clock)" * bool(one.distrust)
                   for one in founders if not one.is_waiting]:
        return f"waiting for {' and '.join(missing)}"
    if len({one.replica for one in founders}) < len(founders):
        return "two of the file's addresses lead to the same machine, or to copies of one"
    unplaced = [one.host for one in founders if not one.zone]
    if 0 < len(unplaced) < len(founders):
        return f"waiting for {' and '.join(unplaced)} to join again with --zone, as others have one"
    return ""


def renew(runner: Runner, file: ClusterFile) -> None:
    """Brings certificates and tokens up to date, and has them reloaded. It needs no network."""
    machine = runner.machine
    machine.write_credentials(file)
    digest = _digest(machine.credentials())
    if machine.notes.loaded != digest:
        for role in filter(runner.is_running, machine.roles()):
            runner.reload(role)
        machine.notes.loaded = digest
        machine.save_notes()


class Joining:
    def __init__(self, runner: Runner, file: ClusterFile) -> None:
        self._runner, self._file = runner, file
        self._machine, self._notes = runner.machine, runner.machine.notes
        self._replica = self._machine.identity("replica")
        self._client = peers.client_for(file, self._machine.url())
        self._accepted_slow: List[str] = []

    def say(self, text: str) -> None:
        print(f"{self._notes.name}: {text}", flush=True)

    def _await(self, obstacle: Callable[[], str]) -> None:
        """Waits until there is no obstacle, and mentions each new one."""
        said, began = "", time.monotonic()
        while text := obstacle():
            self._runner.check_alive()
            if text != said and time.monotonic() - began > QUIET_SECONDS:
                self.say(said := text)
            time.sleep(POLL_SECONDS)

    def founders(self) -> List[peers.Peer]:
        notes = self._notes
        own = [peers.Peer(notes.address, "", True, self._replica, notes.name, notes.zone,
                          further=tuple(self._machine.replicas()[1:]))]
        return own * is_founder(self._machine, self._file) + peers.look_at(self._file, [
            (host, peers.NODE_PORT) for host in self._file.addresses if host != notes.address])

    def await_map(self) -> None:
        """Only the first address founds the cluster, so there cannot be two."""
        machine, first = self._machine, self._file.addresses[0]
        may_found = is_founder(machine, self._file)

        def obstacle() -> str:
            cluster = peers.search(self._file, machine.hosts_to_ask(self._file),
                                   self._notes.trusted).cluster
            if not cluster:
                founders = self.founders()
                if (why := why_not_found(founders)) or not may_found or \
                        self._notes.address != first:
                    return why or f"waiting for {first} to found the cluster"
                cluster = first_map(founders, self._file.partitions)
            machine.write_settings(self._file, cluster)
            return ""

        with contextlib.ExitStack() as stack:
            if may_found:
                stack.enter_context(peers.shown_as_waiting(
                    peers.listening_address(self._notes.address), f"{machine.folder}/node.pem"))
            self._await(obstacle)

    def finish(self, cluster: peers.Map, accepted_slow: List[str]) -> None:
        machine, notes, self._accepted_slow = self._machine, self._notes, accepted_slow
        variables = machine.write_settings(self._file, cluster)
        machine.write_identity(cluster)
        self._start(variables, cluster)
        replicas = set(machine.replicas())
        newcomers = replicas - set(notes.member.split())
        is_new = bool(newcomers) and newcomers == replicas
        if newcomers:
            self._become_member(is_new)
        self._await(lambda: self._why_not_reached() or self._why_not_ready())
        if is_unlisted := not (notes.proxy_name or machine.setting("proxy", "name")):
            self._insist(self._list_proxy)
            self._await(self._why_not_ready)
        if notes.retired:
            self._insist(self._revoke_retired_tokens)
        backups.set_up(self._runner, self._file, is_new)
        self._settle_copies()
        if newcomers or is_unlisted:
            # The next command may go to another machine, which needs a moment to connect.
            wait_until(self._is_well, CONNECT_SECONDS)
        if advice := advice_on_copies(self._client):
            self.say(advice)
        self.say("joined" if machine.has_changed else "unchanged")

    def _start(self, variables: Dict[str, Dict[str, str]], cluster: peers.Map) -> None:
        """A rotation ends with a new session key, and so with a restart of all programs. That
        closes the links that were opened with the old keys. A new name restarts only the proxy, and
        at once, because the cluster misses it until then."""
        runner, notes, name = self._runner, self._notes, variables["proxy"].get(PROXY_NAME, "")
        digest = _digest(json.dumps([variables.get("node"), {**variables["proxy"], PROXY_NAME: ""},
                                     " ".join(self._machine.replicas())], sort_keys=True))
        stopped = [role for role in variables if not runner.is_running(role)]
        if notes.started != digest:
            runner.enable()
            members = [node.role for node in self._machine.nodes()
                       if node.identity("replica") in notes.member.split()]
            # A node that has yet to join is not missed.
            is_serving = (members or notes.proxy_only) and not {*members, "proxy"} & {*stopped}
            if is_serving and cluster["replicas"] >= COPIES:
                self._await(lambda: self._why_not_stop(cluster))
        for role in variables:
            if role in stopped or notes.started != digest or \
                    role == "proxy" and name != notes.proxy_name:
                runner.start(role, variables[role])
                self._machine.has_changed = True
        notes.started, notes.proxy_name = digest, name
        self._machine.save_notes()

    def _why_not_stop(self, cluster: peers.Map) -> str:
        """Until its restart, the proxy may not serve HTTPS in the way that its settings say."""
        own = [node["name"] for node in cluster["nodes"] if node["replica"] == self._replica]
        for url in self._client.url, self._machine.url(is_plain=True):
            with contextlib.suppress(Failure, OSError, HTTPException):
                status = self._client.again(url).get("/v1/cluster")
                if may_stop(status, [*own, self._notes.proxy_name], self._accepted_slow):
                    return ""
                return f"waiting to restart: {status.get('why_not_stop') or status['summary']}"
        return "waiting to restart: its proxy does not answer; stop that to restart at once"

    def _why_not_reached(self) -> str:
        """The other nodes may give the proxy a quorum while nobody finds this one."""
        address = self._notes.address
        try:
            nodes = self._client.get(peers.MAP)["nodes"]
        except (Failure, OSError, HTTPException) as failure:
            return f"waiting for its proxy: {failure}"
        replicas = self._machine.replicas()
        moved = [node for node in nodes if node["replica"] in replicas and node["host"] != address
                 and not peers.answers(self._file, node)]
        places = " ".join(f"{node['name']}={peers.url_of(address, node['port']).partition('//')[2]}"
                          for node in moved)
        return places and (f"waiting, because the map has this node at {moved[0]['host']}. Join "
                           f"with that --address, or run: quorate address {places}")

    def _why_not_ready(self, path: str = "/readyz?quorum=1") -> str:
        try:
            self._client.open("GET", path).read()
        except (Failure, OSError, HTTPException) as failure:
            return f"waiting for its proxy: {failure}"
        return ""

    def _become_member(self, is_new: bool) -> None:
        self._await(lambda: self._why_not_ready(peers.MAP))
        self._insist(self._add_nodes)
        self._insist(self._remove_replaced_proxy)
        cluster, notes = self._client.get(peers.MAP), self._notes
        replicas = self._machine.replicas()
        if not {node["replica"] for node in cluster["nodes"]}.issuperset(replicas):
            raise Failure("the plan was cancelled before this machine's node got any data")
        self._machine.save_map(cluster)
        if is_new and not notes.replace:
            notes.brings_copies = any(node["replica"] == self._replica
                                      for node in machines.third(cluster["nodes"]))
        notes.member, notes.replace, notes.replaced_host = " ".join(replicas), "", ""
        self._machine.save_notes()

    def _settle_copies(self) -> None:
        notes = self._notes
        if not (notes.declines_copies or notes.brings_copies):
            return
        try:
            if notes.declines_copies:
                self._insist(lambda: decline(self._client))
            else:
                grow_unless_declined(self._client, self._plan_options())
        except Failure as failure:
            if not self._runner.outlasts_refusals:
                raise
            # If the run of a container ended here, its node and proxy would stop too.
            self.say(f"the cluster has not got three copies: {failure}")
            return
        notes.declines_copies = notes.brings_copies = False
        self._machine.save_notes()

    def _plan_options(self) -> argparse.Namespace:
        return argparse.Namespace(yes=True, no_wait=False, plan_file=None, url=[self._client.url])

    def _revoke_retired_tokens(self) -> None:
        """A machine's token that was copied into the cluster's list would outlast a rotation."""
        for sha256 in self._notes.retired:
            with until_refused("not-found"):
                self._client.send("DELETE", f"/v1/cluster/tokens/{sha256}")
        self._notes.retired = []
        self._machine.save_notes()

    def _is_well(self) -> bool:
        time.sleep(POLL_SECONDS)
        with contextlib.suppress(Failure):
            status = self._client.get("/v1/cluster")
            # Waiting brings no copies.
            return status["well"] or status["troubles"] == [status.get("too_few_copies")]
        return False

    def _insist(self, change: Callable[[], None]) -> None:
        """Waits for other plans. Other refusals may also pass, as the new processes connect."""
        deadline = time.monotonic() + CONNECT_SECONDS

        def obstacle() -> str:
            nonlocal deadline
            try:
                change()
            except Refused as refused:
                if refused.kind == "plan-under-way":
                    deadline = time.monotonic() + CONNECT_SECONDS
                    return "waiting for another plan to end"
                if time.monotonic() > deadline and not self._runner.outlasts_refusals:
                    raise Failure(f"this machine runs at {self._notes.address}, but the "
                                  f"cluster refuses the change: {refused}\n"
                                  "  Then run this command again.") from None
                return f"trying again: {refused}"
            return ""

        self._await(obstacle)

    def _add_nodes(self) -> None:
        machine, notes = self._machine, self._notes
        others = [host for host in machine.hosts_to_ask(self._file)
                  if host not in (notes.address, notes.replaced_host)]
        cluster = self._client.get(peers.MAP)
        ports = dict(zip(machine.replicas(), machine.ports(cluster)))
        if not next_change(cluster, notes, ports):  # An interrupted run may have begun the plan.
            self._await(lambda: "waiting for the plan to end"
                        if "plan" in self._client.get(peers.MAP) else "")
        while change := next_change(cluster, notes, ports):
            plan = self._client.send("POST", PLANS, change.request)
            peers.check_reached(self._file, others, notes.trusted, change.new, change.request)
            follow_plan(self._client, self._plan_options(), plan, change.what)
            cluster = self._client.get(peers.MAP)

    def _list_proxy(self) -> None:
        """Only a listed proxy is missed when it is cut off, and goes on accepting tokens then."""
        cluster = self._client.get(peers.MAP)
        if change := self._proxy_change(cluster):
            epoch = begin_plan(self._client, self._client.send("POST", PLANS, change))
            while (cluster := self._client.get(peers.MAP))["epoch"] < epoch:
                time.sleep(POLL_SECONDS)
        self._start(self._machine.write_settings(self._file, cluster), cluster)

    def _proxy_change(self, cluster: peers.Map) -> Dict[str, Any]:
        """Returns the request that puts this machine's proxy into the map, or {}."""
        notes = self._notes
        hosts = {proxy["name"]: proxy["host"] for proxy in cluster.get("proxies", [])}
        if notes.address in hosts.values():
            return {}
        name = next((node["name"] for node in cluster["nodes"] if node["replica"] == self._replica),
                    unique(notes.name, new_id(), all_named(cluster)))
        outdated = [name] if name in hosts else []  # Its machine has a new address.
        if len(hosts) - len(outdated) == PROXIES_MAX:
            self.say(f"the map lists {PROXIES_MAX} proxies already, so if this one is cut off, "
                     "quorate status will not notice, and the cluster's tokens will get 503 here")
            return {}
        port = int(self._machine.setting("proxy", "peers.port") or 0) or peers.PROXY_PORT
        # The proxy at the old address was this machine's own, so it is not cut off somewhere.
        return {"remove_proxies": outdated, "destroyed": True,
                "add_proxies": {name: {"host": notes.address, "port": port}}}

    def _remove_replaced_proxy(self) -> None:
        cluster, host = self._client.get(peers.MAP), self._notes.replaced_host
        names = [proxy["name"] for proxy in cluster.get("proxies", []) if proxy["host"] == host]
        if names and all(node["host"] != host for node in cluster["nodes"]):
            # With --replace, the operator has promised that a silent machine has stopped for good.
            change = {"remove_proxies": names, "destroyed": True}
            begin_plan(self._client, self._client.send("POST", PLANS, change))
