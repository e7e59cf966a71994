"""Every row of the main run: which system, with which data, under which load."""
import generators
from peers import Etcd, MongoDB, Redis
from row import Row
from statements import CACHED, UNCACHED, Database, Grouped, Uncached, statement_rows
from systems import (LAST, VALUE_BYTES, EarlierRelease, Quorate, http_request, path_of, value,
                     write_requests)
from ycsb_rows import pause_rows, ycsb_rows

CONNECTIONS = 64
SYSTEMS = {"quorate": Quorate, UNCACHED: Uncached, CACHED: Grouped, LAST: EarlierRelease,
           "etcd": Etcd, "redis": Redis, "mongodb": MongoDB, "postgres": Database}
PEERS = tuple(name for name in SYSTEMS if not name.startswith("quorate"))


def level_row(data, level, method):
    """GET or PUT of the data's keys. At level session, each request has the token of a session
    that has written 1,000 of them."""
    def run(context):
        paths = [path_of(f"{data[0]}-{i}") for i in range(data[1])]
        headers = [f"Session-Token: {context.system.session_token(paths[:1000])}"] \
            if level == "session" else []
        body = value() if method == "PUT" else b""
        file = write_requests(context.folder / "levels", (
            http_request(method, f"{path}?level={level}", body, headers) for path in paths))
        return generators.wrk(context.system.port, file, context.seconds, CONNECTIONS)
    return Row("quorate", f"{level} {method}", "levels", run, (data,))


def all_rows(keys):
    data = ("key", keys, VALUE_BYTES)
    return [*(level_row(data, level, method) for method in ("GET", "PUT")
              for level in ("eventual", "session", "strong")),
            *statement_rows(keys), *ycsb_rows(keys), *pause_rows(keys)]
