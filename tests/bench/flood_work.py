"""The cluster's own work, as floods for `run --flood`. Each function prepares its work, and
returns a function that does it and ends when it is done."""
import shutil
import typing

from flood_site import Site
from large import SHORT_GRACE, restart_nodes
from large_site import wait_for

KEYS, LARGE_VALUES = 100000, 300
Work: typing.TypeAlias = typing.Callable[[], object]


def write_data(site: Site) -> None:
    site.load("put", range(KEYS))
    site.put_large_values(LARGE_VALUES)


def write_data_once(site: Site) -> None:
    if site.keys == 0:
        write_data(site)
        site.keys = KEYS
    wait_for(site.owes_nothing, "all replicas are equal")


def repair(site: Site) -> Work:
    """A node returns that has missed all the data."""
    node = site.nodes[-1]
    node.terminate()
    write_data(site)

    def work() -> None:
        node.start()
        wait_for(site.owes_nothing, "all replicas are equal")
    return work


def move(site: Site) -> Work:
    """A new node replaces one that runs."""
    write_data_once(site)
    for gone in site.nodes[:-3]:
        gone.terminate()
        shutil.rmtree(gone.data, ignore_errors=True)
    old, new = site.nodes[-3], site.start_waiting_node(len(site.nodes) + 1)
    return lambda: site.operate("replace", old.name, f"{new.name}=127.0.0.1:{new.port}", "--yes")


def collection(site: Site) -> Work:
    """Keys have expired, and the nodes begin to collect them soon after they have restarted."""
    for node in site.nodes:
        node.config.write_text(node.config.read_text().replace(SHORT_GRACE, ""))
    restart_nodes(site)
    site.load("put", range(2 * KEYS), ttl="1s", prefix="session/")
    restart_nodes(site, SHORT_GRACE)
    return lambda: wait_for(
        lambda: site.metric("quorate_node_collected_total") >= 2 * KEYS * len(site.nodes),
        "the expired keys are collected")


def index(site: Site) -> Work:
    """All nodes build their key index again, as after an upgrade."""
    write_data_once(site)
    for node in site.nodes:
        node.terminate()
        (node.data / "store" / "UNINDEXED").unlink()
    restart_nodes(site)
    return lambda: wait_for(lambda: site.metric("quorate_node_unindexed_partitions") == 0,
                            "the index is whole")


def backup(site: Site) -> Work:
    """The backup goes to the machine's own disk."""
    write_data_once(site)
    shutil.rmtree(site.folder / "backup", ignore_errors=True)
    return lambda: site.operate("backup", site.folder / "backup")


WORK = {work.__name__: work for work in (repair, move, collection, index, backup)}
