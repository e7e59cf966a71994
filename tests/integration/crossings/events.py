"""The columns of the table. An event prepares the cells in the modes that suit it, holds them, and
then happens. The table lets go of what is still held, and judges."""
from __future__ import annotations

import contextlib
import socket
import subprocess
import time
from typing import Callable, Iterator

import releases
from cluster import FAKETIME, Threads, delaying_relay, die_with_parent, wait_until
from crossings.calls import NewFollower
from crossings.commands import Command
from crossings.relay import Mode, Route
from crossings.row import Audit
from crossings.table import OVERTAKEN, Cell, Table

LATE = Mode.LATE, Mode.HALF
RESTORED = "--namespace", "bank", "--namespace", "social", "--namespace", "default"
# A request that a proxy has just got reaches the nodes in less time. Nothing fails if it does not.
MOMENT = 0.3
BACKLOG = 800  # A proxy that is told to stop has this many connections to accept before the calls'.


def _await_sent(table: Table) -> None:
    table.await_all(lambda cell: cell.route.sent.is_set() or cell.has_ended, "go on")
    time.sleep(MOMENT)


def _change_what_is_read(table: Table) -> None:
    table.each(Cell.oppose, (cell for cell in table.cells if cell.row.states is Audit.states))


def _race(table: Table, rival: Callable[[Cell], None]) -> None:
    """The nodes get the held request and the rival's at once."""
    table.prepare(Mode.LATE)
    table.hold()
    with contextlib.ExitStack() as rivals, table.cluster.paused():
        table.release()
        rivals.enter_context(Threads(lambda _: table.each(rival), 1))
        _await_sent(table)


def a_twin(table: Table) -> None:
    table.has_job_keys = True
    _race(table, Cell.twin)


def the_opposite_at_once(table: Table) -> None:
    table.is_orderly = True
    _race(table, Cell.oppose)


def the_opposite(table: Table) -> None:
    table.prepare(*LATE, Mode.LOST, *OVERTAKEN)
    table.hold()
    table.finish(OVERTAKEN)
    table.each(Cell.oppose)


def a_proxy_that_stalls(table: Table) -> None:
    """It has just asked the nodes. The call ends through the other one, and then the opposite."""
    stalled = table.cluster.proxies[0]
    table.prepare(Mode.RESENT)
    table.hold()
    with contextlib.ExitStack() as stack:
        with table.cluster.paused():
            stack.enter_context(Threads(lambda _: table.each(lambda cell: cell.route.deliver()), 1))
            _await_sent(table)
            stack.enter_context(table.cluster.paused([stalled]))
        table.relay.ports = table.relay.ports[1:]
        table.finish()
        table.each(Cell.oppose)


def a_rival_that_stalls(table: Table) -> None:
    """The opposite has begun before the call, and its proxy wakes up while the call is held."""
    table.is_orderly = True
    table.prepare(Mode.LATE)
    table.rival.delete("bank", "nothing")  # This begins its session.
    with contextlib.ExitStack() as stack:
        with table.cluster.paused():
            stack.enter_context(Threads(lambda _: table.each(Cell.oppose), 1))
            time.sleep(MOMENT)
            stack.enter_context(table.cluster.paused(table.cluster.proxies[1:]))
        table.hold()


def a_neighbour(table: Table) -> None:
    """Another user makes the same call with the same key, on a name that begins with this one's."""
    table.has_job_keys = True
    table.prepare(Mode.LOST)
    table.hold()
    neighbours = [Cell(table, type(cell.row), "Python", None, Mode.LATE, cell.name + "x")
                  for cell in table.cells]
    table.each(lambda cell: cell.row.prepare(table.direct), neighbours)
    table.each(Cell.run, neighbours)
    table.cells += neighbours


def going_back(table: Table) -> None:
    """A backup is made now. Later it replaces everything, and the jobs are repeated."""
    table.has_job_keys = True
    table.prepare(Mode.LATE, Mode.LOST)
    table.hold()
    table.command.run("backup", table.folder / "backup", *RESTORED)
    table.finish()
    table.command.run("restore", table.folder / "backup", "--replace", "--yes")
    table.each(Cell.repeat)


def half_a_restore(table: Table) -> None:
    """The calls go on while the namespaces are closed and half written, through a new proxy."""
    table.has_job_keys = True
    table.prepare(*LATE)
    table.command.run("backup", table.folder / "backup", *RESTORED)
    _change_what_is_read(table)
    table.hold()
    route = Route(table.relay, ("POST batch", 1), Mode.HALF)
    route.ports = [table.cluster.proxies[1].http_port]
    restore = "restore", table.folder / "backup", "--replace", "--yes", "--namespace", "bank"
    with table.restoring, Threads(lambda _: Command(route.url).run(*restore), 1):
        try:
            wait_until(route.arrived.is_set, 30, "the restore writes")
            table.cluster.proxies[0].terminate()
            table.cluster.proxies[0].start()
            table.release()
            _await_sent(table)
        finally:
            route.released.set()
    _change_what_is_read(table)  # A follower may wait for a change that the restore has undone.
    table.finish()
    table.each(Cell.repeat)


@contextlib.contextmanager
def _moving(table: Table) -> Iterator[str]:
    """The calls fail, and their programs go on in a second cluster, whose URL this yields."""
    table.prepare(Mode.FAILED)
    table.hold()
    yield table.url(table.second())
    table.relay.ports = [table.second().proxies[0].http_port]
    table.direct = table.connect("Python", table.url(table.second()))


def another_cluster(table: Table) -> None:
    with _moving(table) as url:
        table.command.run("backup", table.folder / "backup", *RESTORED)
        Command(url).run("restore", table.folder / "backup")


def a_switch_to_the_mirror(table: Table) -> None:
    with _moving(table) as url:
        for step in "--once", "--finish":
            table.command.run("mirror", table.folder / "state", "--to", url, *RESTORED, step)


def a_rolling_restart(table: Table) -> None:
    """One node has just returned, and another is down. The held requests wait at a proxy that is
    told to stop."""
    (_, second, third), proxy = table.cluster.nodes, table.cluster.proxies[0]
    table.is_orderly = True
    # Only the first booking of a cluster needs all nodes.
    table.direct.transaction([{"op": "book", "ns": "locks", "key": "first"}], id="first")
    third.terminate()
    table.prepare(*LATE)
    second.terminate()
    third.start()
    for one in table.cluster.proxies:
        one.wait_ready()
    table.hold()
    _change_what_is_read(table)
    table.direct = table.rival
    proxy.pause()
    for _ in range(BACKLOG):
        socket.create_connection(("127.0.0.1", proxy.http_port)).close()
    table.release()
    _await_sent(table)
    table.relay.ports = table.relay.ports[1:]
    proxy.process.terminate()
    proxy.resume()
    table.finish()
    assert proxy.process.wait() == 0, proxy.log_tail()


def a_plan(table: Table) -> None:
    """A new node takes over the partitions of another."""
    table.is_orderly = True
    table.prepare(*LATE)
    table.hold()
    new = table.cluster.start_waiting_node(4)
    table.command.run("replace", "node-3", f"node-4=127.0.0.1:{new.port},zone=node-3", "--yes")


def the_last_release(table: Table) -> None:
    """Its proxy serves every other request."""
    old = table.cluster.proxies[1]
    old.terminate()
    old.programs = releases.build(releases.OLDEST_PEER)
    old.start()
    table.steps = {pair: steps for pair, steps in table.steps.items() if not pair[0].needs_ledgers}
    table.is_orderly = table.relay.takes_turns = True
    table.prepare(*LATE)
    table.hold()
    # A proxy of 0.10.0 leaves a deleted post with a follower who has just got it.
    table.each(Cell.oppose, (cell for cell in table.cells if not isinstance(cell.row, NewFollower)))


def _with_a_wrong_clock(table: Table, lead: str) -> None:
    wrong = table.cluster.proxies[0]
    table.direct = table.rival
    table.prepare(Mode.LATE)
    table.hold()
    wrong.terminate()
    wrong.environment.update(FAKETIME, FAKETIME=lead)
    wrong.start()


def a_clock_that_is_ahead(table: Table) -> None:
    _with_a_wrong_clock(table, "+30")


def a_clock_that_is_behind(table: Table) -> None:
    _with_a_wrong_clock(table, "-30")


def five_weeks(table: Table) -> None:
    """The calls fail, and their programs go on when the cluster has forgotten their keys."""
    table.prepare(Mode.FAILED)
    table.hold()
    for process in reversed(table.cluster.processes()):
        process.terminate()
        process.environment.update(FAKETIME, FAKETIME="+35d")
    for process in table.cluster.processes():
        process.start(wait=False)
    for process in table.cluster.processes():
        process.wait_ready()


def a_region_that_is_cut_off(table: Table) -> None:
    """The other regions get a distance first, because a session uses a quorum that is near."""
    for node in table.cluster.nodes[1:]:
        node.terminate()
        port = table.cluster.ports.take()
        node.config.write_text(f"{node.config.read_text()}listen : {{ port = {port}; }};\n")
        distance = table.enter_context(subprocess.Popen(delaying_relay(node.port, port, 10),
                                                        preexec_fn=die_with_parent))
        table.callback(distance.kill)
        node.start()
    table.cluster.wait_for_links()
    table.prepare(Mode.LATE)
    table.hold()
    time.sleep(4)  # guarantees.md promises only that sessions survive which were idle this long.
    with table.cluster.paused(table.cluster.nodes[1:]):
        table.release()
        table.await_all(lambda cell: cell.has_ended or not cell.row.is_local, "end there", 1)
        _await_sent(table)
