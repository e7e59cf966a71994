#!/usr/bin/env python3
"""The rules of quorate join: when a cluster is founded, and what becomes of an operator's files."""
import argparse
import json
import os
import pathlib
import sys
import tempfile
import time
import unittest
from typing import List
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "deploy/command"))
from quorate_command.cluster.client import Failure
from quorate_command.cluster.stopping import may_stop
from quorate_command.commands.joining import register
from quorate_command.copies.directory.shelf import name_of
from quorate_command.joining import (actions, admission, backups, changes, cluster_file, counting,
                                     hourly, own_settings, peers, places, steps)
from quorate_command.joining.cluster_file import ClusterFile, Keys
from quorate_command.joining.machine import Machine, Notes
from quorate_command.joining.peers import Peer

FILE = ClusterFile("family", 0, True, ["a"], [], "00" * 32, [Keys.make()])
A, B = (Peer(host, "", True, host * 16, "debian") for host in "ab")


class Founding(unittest.TestCase):
    def test_all_founders_must_wait_and_agree_on_having_zones(self) -> None:
        self.assertEqual(steps.why_not_found([A, B]), "")
        for other, why in ((Peer("b"), "waiting for b"), (Peer("b", "expired"), "another file"),
                           (B._replace(is_waiting=False), "the proxy of b"),
                           (A._replace(host="b"), "the same machine"),
                           (B._replace(zone="z"), "a to join again with --zone")):
            self.assertIn(why, steps.why_not_found([A, other]))

    def test_a_founder_that_has_begun_to_wait_goes_on_when_the_file_gets_old(self) -> None:
        early, late = mock.Mock(notes=Notes()), mock.Mock(notes=Notes())
        admission._check_founding(early, FILE, False)
        with mock.patch("time.time", return_value=time.time() + 25 * 3600):
            admission._check_founding(early, FILE, False)
            self.assertRaisesRegex(Failure, "--found", admission._check_founding, late, FILE, False)

    def test_machines_may_have_the_same_name(self) -> None:
        self.assertEqual([node["name"] for node in changes.first_map([A, B])["nodes"]],
                         ["debian", "debian-bbbb"])


def found(zones: str, nodes: int) -> peers.Map:
    """Returns the first map of the machines a, b and so on. A zone of "-" stands for none."""
    return changes.first_map([
        Peer(host, "", True, host * 16, host, zone.strip("-"),
             further=tuple(f"{host * 15}{number}" for number in range(1, nodes)))
        for host, zone in zip("abcd", zones)])


class SeveralNodes(unittest.TestCase):
    def count(self, cluster: peers.Map, room: tuple[int, int], asked: int | None = None,
              **notes: str) -> tuple[int, str]:
        """With `member`, the machine has that node's data."""
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (home / "IDENTITY").write_text(f"replica {notes.get('member')}\n")
        machine = Machine(home, os.geteuid(), {"QUORATE_NODE_DATA": str(home)})
        vars(machine.notes).update(notes)
        with mock.patch.object(counting, "_measure", return_value=counting.Room(*room)):
            why = counting.note_count(machine, cluster, asked)
        return machine.notes.nodes, why

    def test_founders_are_zones_or_have_enough_of_them_or_get_one_node_each(self) -> None:
        for zones, nodes, wanted in (("---", 1, [None] * 3), ("xyz", 2, list("xxyyzz")),
                                     ("xxy", 2, list("xxy")), ("x", 2, ["x"]),
                                     ("--", 2, ["machine-1"] * 2 + ["machine-2"] * 2)):
            cluster = found(zones, nodes)
            self.assertEqual([node.get("zone") for node in cluster["nodes"]], wanted)
            self.assertEqual(cluster["replicas"], len(zones))

    def test_the_number_follows_cores_and_memory_unless_it_is_given(self) -> None:
        for cluster in dict[str, object](), found("---", 2):
            for room, asked, count in (((4, 64), None, 4), ((4, 2), None, 2), ((32, 64), None, 8),
                                       ((1, 1), 3, 3), ((4, 64), 1, 1)):
                self.assertEqual(self.count(cluster, room, asked), (count, ""))

    def test_machines_and_clusters_keep_their_nodes_until_more_are_asked_for(self) -> None:
        single, double, room = found("xyz", 1), found("---", 2), (4, 64)
        self.assertRegex(self.count(single, room, zone="x")[1], "1 of 4 nodes: .* with --nodes")
        self.assertEqual(self.count(single, room, 4, zone="x"), (4, ""))
        self.assertEqual(self.count(double, room, member=A.replica), (2, ""))
        self.assertEqual(self.count(double, room, 3, member=A.replica), (3, ""))
        self.assertEqual([self.count(double, one, replace="b")[0]
                          for one in (room, (1, 64), (4, 1))], [2, 2, 1])
        self.assertRegex(self.count(found("xxy", 1), room, 2, zone="y")[1],
                         "1 of 2 nodes: with fewer than 3 zones")

    def change(self, cluster: peers.Map, *replicas: str, replace: str = "") -> dict[str, object]:
        """Returns the next request, with new nodes as their names and zones."""
        change = changes.next_change(cluster, Notes(name="d", address="d", replace=replace),
                                     dict.fromkeys(replicas, 0))
        assert change
        return dict(json.loads(json.dumps(change.request), object_hook=lambda one: (
            f"{one['name']} {one.get('zone')}" if "port" in one else one)))

    def test_one_plan_takes_a_machine_in_unless_the_cluster_first_needs_zones(self) -> None:
        single, double = found("---", 1), found("---", 2)
        self.assertEqual(self.change(double, "1", "2"), {"add": ["d machine-4", "d_n2 machine-4"]})
        self.assertEqual(self.change(double, "1", replace="b_n2"),
                         {"replace": {"b": "d machine-2"}, "remove": ["b_n2"]})
        self.assertEqual(self.change(double, "1", "2", "3", replace="b"), {
            "replace": {"b": "d machine-2", "b_n2": "d_n2 machine-2"}, "add": ["d_n3 machine-2"]})
        self.assertEqual(self.change(double, A.replica, "1234"),
                         {"replace": {"a_n2": "a-1234_n2 machine-1"}})
        self.assertEqual(self.change(single, "1", "2", replace="b"), {"replace": {"b": "d None"}})
        self.assertEqual(self.change(single, A.replica, "2"), {
            "zones": {"machine-1": ["a"], "machine-2": ["b"], "machine-3": ["c"]}})

    def test_three_machines_make_backups_and_a_machine_stops_as_one(self) -> None:
        cluster = found("----", 2)
        with mock.patch.object(peers, "client_for", return_value=mock.Mock(get=lambda _: cluster)):
            self.assertEqual([backups.is_on_duty(mock.Mock(identity=lambda _, one=one: one * 16),
                                                 FILE) for one in "abcd"], [True] * 3 + [False])
        status = {"stop_waits_for": ["a_n2"], "nodes": [
            {"name": node["name"], "address": f"{node['host']}:{node['port']}",
             "takes_writes": True} for node in cluster["nodes"]]}
        self.assertEqual([may_stop(status, [name], []) for name in "ab"], [True, False])


class InAContainer(unittest.TestCase):
    def play(self, seconds: int, statuses: list[int], age: int | None = None,
             is_on_duty: bool = True) -> list[tuple[int, str]]:
        """Returns when each job begins. The first ones end with these statuses."""
        def begin(words: list[str], _: object) -> mock.Mock:
            begun.append((now, words[0]))
            return mock.Mock(returncode=statuses.pop(0) if statuses else 0)

        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        if age is not None:
            (folder := home / "backups/chains" / name_of(time.time() - age)).mkdir(parents=True)
            (folder / "manifest.json").touch()
        begun, now = list[tuple[int, str]](), 0
        with mock.patch.dict(os.environ, QUORATE_DATA=str(home)), \
                mock.patch.object(hourly, "_begin", begin), \
                mock.patch.object(backups, "is_on_duty", return_value=is_on_duty):
            jobs = hourly.Hourly(Machine(home, os.geteuid(), {}), FILE, lambda: now)
            for now in range(0, seconds, 100):
                jobs.tick()
        return begun

    def test_backups_are_hourly_and_only_a_failed_one_is_repeated_sooner(self) -> None:
        self.assertEqual([at for at, _ in self.play(8000, [1, 3])], [300, 700, 4300, 7900])

    def test_a_restart_keeps_the_hour_and_the_check_is_daily(self) -> None:
        begun = self.play(90000, [], age=950)
        self.assertEqual(begun[0], (2700, "backup"))
        self.assertEqual([at for at, job in begun if job == "verify"], [86400])

    def test_a_container_may_make_none(self) -> None:
        self.assertEqual(self.play(8000, [], is_on_duty=False), [])
        with mock.patch.dict(os.environ, QUORATE_BACKUP_OPTIONS="none"):
            self.assertEqual(self.play(8000, []), [])


class OnAMachine(unittest.TestCase):
    def setUp(self) -> None:
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.home / "joined").mkdir()
        self.enterContext(mock.patch.multiple(
            peers, search=lambda *_: peers.Search(changes.first_map([A, B]), None, []),
            look_at=lambda _, asked: [Peer(host) for host, _ in asked]))

    def admit(self, address: str = "", replace: str = "") -> str:
        """Begins to join while no node answers, and returns the node that would be replaced."""
        machine = Machine(self.home, os.geteuid(), {"QUORATE_NODE_DATA": f"{self.home}/node"})
        cluster = admission.admit(machine, FILE, argparse.Namespace(
            address=address, replace=replace, proxy_only=False, via="", trusted="", zone="",
            keep_copies=False, nodes=None))
        machine.accept(FILE)
        machine.write_identity(cluster)
        return machine.notes.replace

    def test_correcting_an_address_spares_the_node_at_the_wrong_one(self) -> None:
        self.assertEqual([self.admit("a"), self.admit(), self.admit("c")], ["debian", "debian", ""])
        self.assertEqual([self.admit(replace="debian"), self.admit("d")], ["debian", "debian"])

    def test_an_earlier_disk_does_not_replace_its_successor(self) -> None:
        self.admit("a")
        (self.home / "node").rename(self.home / "earlier")
        self.admit()
        (self.home / "node").rename(self.home / "later")
        (self.home / "earlier").rename(self.home / "node")
        self.assertRaisesRegex(Failure, "the right disk", self.admit)

    def test_commands_ignore_a_connection_that_is_damaged_or_another_users(self) -> None:
        whole, user = '{"QUORATE_URL": "own"}', os.geteuid()
        for text, reader, url in (whole, user, "own"), (whole, user + 1, None), ("{", user, None):
            (self.home / "joined/command.json").write_text(text)
            with mock.patch.dict(os.environ, QUORATE_DATA=str(self.home), clear=True), \
                    mock.patch.object(places, "ETC", self.home / "etc"), \
                    mock.patch("os.geteuid", return_value=reader):
                places.use_own_proxy(argparse.Namespace(url="", header="", cacert="", cert=""))
                self.assertEqual(os.environ.get("QUORATE_URL"), url)


class Rotating(unittest.TestCase):
    def test_neighbouring_steps_accept_each_other_and_no_old_secret_stays(self) -> None:
        file = FILE
        for _ in range(3):
            before, file = file, file.rotated()
            self.assertIn(file.keys[0], before.keys)
            self.assertIn(before.keys[0], file.keys)
            self.assertFalse(file.may_found)
        self.assertNotIn(FILE.keys[0], file.keys)
        self.assertNotEqual(file.session_key, FILE.session_key)

    def test_slow_members_hold_up_no_step_but_other_troubles_do(self) -> None:
        members = [{"state": "up"}, {"state": "slow"}]
        nodes = [*members, {"state": "up", "remarks": ["slow disk"]}]
        status: dict[str, object] = {"summary": "unwell", "nodes": nodes, "all_proxies": members}
        slow, client = dict(status, stop_waits_for=["node", "proxy"]), mock.Mock()
        found = peers.Search({"nodes": []}, client, [])
        for answer, troubles, why in (slow, 3, ""), (slow, 4, "unwell"), (status, 1, "unwell"):
            client.get.return_value = dict(answer, troubles=["?"] * troubles)
            with mock.patch.object(peers, "look_at_nodes", return_value=[]):
                self.assertEqual(actions._why_not_rotate(FILE, found), why)

    def test_too_few_copies_hold_up_no_step(self) -> None:
        client = mock.Mock()
        client.get.return_value = {"summary": "few", "troubles": ["few"], "too_few_copies": "few"}
        with mock.patch.object(peers, "look_at_nodes", return_value=[]):
            self.assertEqual(
                actions._why_not_rotate(FILE, peers.Search({"nodes": []}, client, [])), "")

    def join(self, slow: List[str], *words: str) -> bool:
        """Runs the command on machine a, whose settings have changed. Returns whether it restarts
        at once while the members in `slow` do not keep up."""
        cluster = changes.first_map([A._replace(name="a"), B._replace(name="b"),
                                     Peer("c", "", True, "c" * 16, "c")])
        client, services = mock.Mock(), mock.Mock()
        client.again.return_value.get.return_value = {
            "may_stop": False, "stop_waits_for": slow, "why_not_stop": "It is slow.",
            "nodes": [{"name": name, "takes_writes": True} for name in "abc"]}
        services.machine.identity.return_value = services.machine.notes.member = A.replica
        services.machine.replicas.return_value = [A.replica]
        services.machine.nodes.return_value = [mock.Mock(role="node", identity=lambda _: A.replica)]
        services.machine.notes.proxy_name, services.machine.why_fewer_nodes = "a", ""
        services.machine.write_settings.return_value = {"node": {}, "proxy": {}}
        services.start.side_effect = services.check_alive.side_effect = InterruptedError
        parser = argparse.ArgumentParser()
        register(parser.add_subparsers())
        with mock.patch.multiple(actions, Services=lambda: services, admit=lambda *_: cluster,
                                 hang_up_with_reader=mock.DEFAULT, systemctl=mock.DEFAULT), \
                mock.patch.object(cluster_file, "read"), mock.patch.object(steps, "renew"), \
                mock.patch.object(peers, "client_for", return_value=client), \
                self.assertRaises(InterruptedError):
            actions.join(parser.parse_args(["join", *words]))
        return services.start.called

    def test_a_restart_waits_only_for_other_slow_members_that_are_not_accepted(self) -> None:
        self.assertFalse(self.join(["b"]))
        self.assertTrue(self.join(["a"]))
        self.assertTrue(self.join(["a", "b"], "--accept-slow", "b"))
        self.assertFalse(self.join(["b", "c"], "--accept-slow", "b"))
        self.assertRaisesRegex(Failure, "is named d", self.join, ["b"], "--accept-slow", "d")


class OwnFiles(unittest.TestCase):
    def test_settings_are_told_from_comments(self) -> None:
        self.assertEqual(
            own_settings.parse('#a = 1;\ntls : { key = "/x#}//y"; /* b = 2;\n*/ port: 1 }\nc=true'),
            {"tls.key": "/x#}//y", "tls.port": "1", "c": "true"})

    def test_an_access_file_keeps_its_identities_and_does_not_depend_on_its_past(self) -> None:
        own, later = '{ name = "app"; read = "a/*"; } ); # mine\n', FILE.rotated()
        text = f"# identities = ( );\nidentities = ({own}"
        first = own_settings.with_identities(text, FILE)
        self.assertTrue(first.startswith("# identities = ( );\n") and first.endswith(f"}},{own}"))
        self.assertEqual(own_settings.with_identities(first, later),
                         own_settings.with_identities(text, later))


if __name__ == "__main__":
    unittest.main()
