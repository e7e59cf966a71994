"""What is to be reached, beside what was measured in the same run."""
import dataclasses
import typing


@dataclasses.dataclass
class Goal:
    """`value(m)` with m(row, field): the median of a row. `sign`: ">=" or "<="."""
    text: str
    sign: str
    limit: float
    value: typing.Callable
    unit: str = "x"


def ratio(first, second, field="per_second"):
    return lambda m: m(first, field) / m(second, field)


def http2_goal(m):
    """1 is reached: 300,000 a second or 60 % of the ceiling, whichever is less."""
    ours = m("quorate: HTTP/2, eventual GET", "per_second")
    return ours / min(300000, 0.6 * m("null engine: HTTP/2, eventual GET", "per_second"))


def mebibytes(field):
    return lambda m: m("idle: memory", field) / 2 ** 20


def to_etcd(name, field="per_second"):
    return ratio(f"quorate: {name}", f"etcd: {name}", field)


def measured(row, field, unit=1):
    return lambda m: m(row, field) / unit


PUT, GET = "quorate: strong PUT", "quorate: strong GET"
GOALS = [
    *(Goal(f"YCSB {workload}, strong, to etcd", ">=", least, to_etcd(f"YCSB {workload}, strong"))
      for workload, least in (("A", 3), ("B", 3), ("C", 3), ("F", 2))),
    *(Goal(f"YCSB {workload}, strong, p99 of writes, to etcd", "<=", 1,
           to_etcd(f"YCSB {workload}, strong", "write_p99_us")) for workload in "AF"),
    *(Goal(f"one key, {write}, 64 clients to one", ">=", 8,
           ratio(f"quorate: one key, {write}, 64 clients", f"quorate: one key, {write}, 1 client"))
      for write in ("put", "add")),
    *(Goal(f"a node is {how}: writes pause for", "<=", 50,
           measured(f"quorate: a member is {how}", "pause_us", 1000), " ms")
      for how in ("killed", "stopped")),
    *(Goal(f"strong {method}, uniform keys, to 91574d1", ">=", 1,
           ratio(f"quorate: strong {method}", f"91574d1: strong {method}"))
      for method in ("PUT", "GET")),
    Goal("strong PUT, to etcd put over gRPC", ">=", 3, ratio(PUT, "etcd: gRPC, put")),
    Goal("strong PUT over HTTP/2, to etcd put over gRPC", ">=", 3,
         ratio("quorate: HTTP/2, one connection, strong PUT", "etcd: gRPC, put")),
    Goal("strong PUT, to etcd put over JSON", ">=", 5, ratio(PUT, "etcd: put")),
    Goal("strong PUT, to Redis SET + WAIT 1", ">=", 0.8, ratio(PUT, "redis: SET + WAIT 1")),
    Goal("strong PUT, p99, to etcd put", "<=", 0.5, ratio(PUT, "etcd: put", "p99_us")),
    Goal("strong GET over HTTP/2, to etcd linearizable range over gRPC", ">=", 6,
         ratio("quorate: HTTP/2, one connection, strong GET", "etcd: gRPC, linearizable range")),
    Goal("strong GET, to etcd linearizable range over JSON", ">=", 7,
         ratio(GET, "etcd: linearizable range")),
    Goal("strong GET, p99, to etcd linearizable range", "<=", 1 / 3,
         ratio(GET, "etcd: linearizable range", "p99_us")),
    Goal("strong PUT, kind mixed to kind lww", ">=", 0.9, ratio(PUT, f"{PUT}, kind lww")),
    Goal("strong GET, kind mixed to kind lww", ">=", 0.95, ratio(GET, f"{GET}, kind lww")),
    Goal("strong PUT, 256 connections to 64", ">=", 1, ratio(f"{PUT}, 256 connections", PUT)),
    Goal("strong GET, 256 connections to 64", ">=", 0.9, ratio(f"{GET}, 256 connections", GET)),
    Goal("strong PUT, 300,000 keys to 100,000", ">=", 0.9, ratio("300,000 keys: strong PUT", PUT)),
    Goal("strong GET, 300,000 keys to 100,000", ">=", 0.9, ratio("300,000 keys: strong GET", GET)),
    Goal("eventual GET, to etcd serializable range", ">=", 6,
         ratio("quorate: eventual GET", "etcd: serializable range")),
    Goal("eventual GET, to the fan-out without storage", ">=", 0.7,
         ratio("quorate: eventual GET", "null engine: eventual GET")),
    Goal("HTTP/2, eventual GET, to the lesser of 300,000/s and 60 % of the fan-out without storage",
         ">=", 1, http2_goal),
    Goal("eventual PUT on one disk, to the engines alone", ">=", 0.6,
         ratio("quorate: eventual PUT", "engine alone: PUT on disk")),
    Goal("compare and set, spread keys, warm, to etcd txn", ">=", 5,
         ratio("quorate: compare and set, spread, warm", "etcd: compare and set, spread")),
    Goal("transfers among 10 accounts, to 500 a second", ">=", 1,
         lambda m: m("quorate: transfers among 10 accounts", "per_second") / 500),
    Goal("strong GET, p99, one of three nodes 100 ms slow, to none", "<=", 1.5,
         ratio("relay, 100 ms: strong GET", "relay, 0 ms: strong GET", "p99_us")),
    Goal("strong PUT, p99, one of three nodes 100 ms slow, to none", "<=", 1.5,
         ratio("relay, 100 ms: strong PUT", "relay, 0 ms: strong PUT", "p99_us")),
    Goal("strong GET, p99, while a node is added, to before", "<=", 1.5,
         ratio("moves: strong GET, a node is added", "moves: strong GET, at rest", "p99_us")),
    Goal("strong PUT, p99, while a node is added, to before", "<=", 1.5,
         ratio("moves: strong PUT, a node is added", "moves: strong PUT, at rest", "p99_us")),
    Goal("node at start, resident", "<=", 40, mebibytes("node_bytes"), " MiB"),
    Goal("proxy at start, resident", "<=", 12, mebibytes("proxy_bytes"), " MiB"),
    Goal("idle connection, of 10,000", "<=", 12,
         lambda m: m("idle: memory", "connection_bytes") / 1024, " KiB"),
    Goal("instructions of a proxy, 30 nodes to 3", "<=", 1.05,
         lambda m: m("counts: instructions", "proxy_growth")),
    Goal("instructions of a node, 100,000 keys to 1,000", "<=", 1.05,
         lambda m: m("counts: instructions", "node_growth")),
]


def judge(goal, medians):
    """(value or None, whether it is reached or None)."""
    try:
        value = goal.value(medians)
    except (KeyError, ZeroDivisionError):
        return None, None
    return value, value >= goal.limit if goal.sign == ">=" else value <= goal.limit
