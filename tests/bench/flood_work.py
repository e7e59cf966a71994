"""The cluster's own work, as floods for `run --flood`. Each function prepares its work, and
returns a function that does it and ends when it is done."""
import shutil
import typing

from flood_site import Site
from large import restart_nodes
from large_site import wait_for
from systems import quorate_cluster

KEYS, LARGE_VALUES = 100000, 300
FAKETIME = quorate_cluster.FAKETIME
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
    node.start(wait=False)
    return lambda: wait_for(lambda: node.is_ready() and site.owes_nothing(),
                            "all replicas are equal")


def move(site: Site) -> Work:
    """A new node replaces one that runs."""
    write_data_once(site)
    for gone in site.nodes[:-3]:
        gone.terminate()
        shutil.rmtree(gone.data, ignore_errors=True)
    old, new = site.nodes[-3], site.start_waiting_node(len(site.nodes) + 1)
    return lambda: site.operate("replace", old.name, f"{new.name}=127.0.0.1:{new.port}", "--yes")


def collection(site: Site) -> Work:
    """Keys expire, and the cluster restarts two days later. A shorter delete_grace_ms would make
    the nodes refuse the transfers' Idempotency-Keys."""
    site.load("put", range(2 * KEYS), "all", ttl="1s", prefix="session/")
    for process in reversed(site.processes()):
        process.terminate()
        own = process.environment
        if "FAKETIME" not in own:
            preloaded = [one["LD_PRELOAD"] for one in (own, FAKETIME) if "LD_PRELOAD" in one]
            own.update(FAKETIME, LD_PRELOAD=":".join(preloaded), FAKETIME="+0d")
        own["FAKETIME"] = f"+{int(own['FAKETIME'][:-1]) + 2}d"
    for node in site.nodes:
        node.environment["QUORATE_NODE_COLLECT_EVERY_MS"] = "2000"
    site.proxies[0].start(wait=False)
    restart_nodes(site)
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
