"""Leaves a cluster with a write that another one has displaced."""
from client import new_key
from cluster import wait_until

KEY, VALUE = "hidden", b"eventual"


def stop(*processes):
    for process in processes:
        assert process.terminate() == 0


def hide_a_write(cluster):
    """Stops the cluster at a moment when no record has VALUE, which is only a displaced write."""
    holder, *others = cluster.nodes
    client = cluster.client()
    assert client.put(KEY, b"old", "level=all").status == 204
    stop(*others)
    assert client.put(KEY, VALUE, "level=eventual").status == 204
    stop(*cluster.proxies, holder)
    for process in (*others, *cluster.proxies):
        process.start()
    # A keyed refusal stores the old value again, under a higher version.
    client, headers = cluster.client(), {"If-None-Match": "*", **new_key()}
    wait_until(lambda: client.put(KEY, b"refused", headers=headers).status == 412, 30, "a refusal")
    # A proxy would adopt the write at once.
    stop(*cluster.proxies)
    holder.start()
    wait_until(lambda: holder.metric("quorate_node_displaced_total"), 60,
               "repair displaces the write")
    stop(*cluster.nodes)
