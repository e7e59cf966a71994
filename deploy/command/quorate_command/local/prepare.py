"""Writes what a local cluster needs to start: map, settings, certificates and tokens."""
import concurrent.futures
import hashlib
import json
import pathlib
import re
import secrets
import shutil
import string
import subprocess
from typing import Iterator, List, Optional

from quorate_command.cluster.client import Failure
from quorate_command.joining import own_settings
from quorate_command.local import ports
from quorate_command.local.folder import MAKE_CERTIFICATE, RELAY, Folder, number_of, region_of
from quorate_command.local.processes import Processes
from quorate_command.local.spec import Spec, host

NAMESPACES = {"default": "mixed", "bank": "cas", "social": "crdt"}
TIMEOUT_MS = 5000  # a busy machine or a slow disk should not make a trial fail
# A reset keeps these members of the map and of its nodes.
MAP_MEMBERS = ("replicas", "partitions", "proxies", "ledgers")
NODE_MEMBERS = ("name", "host", "port", "zone", "weight")
REPLICA = "[0-9a-f]{16}"
RESETTING = "resetting"  # This file exists while the stores may not match the map.
CERTIFICATE_SECONDS_LEFT = 86400
RIGHTS = {"admin": 'write = "*"; watch = true; operate = true; grant = true;',
          "app": f"write = {json.dumps(list(NAMESPACES))};"}


def write_all(processes: Processes, spec: Spec) -> None:
    """Writes what is missing or differs from `spec`, and stops the processes that this concerns."""
    folder = processes.folder
    if not folder.has("map.json"):
        _create_cluster(folder, spec, ports.free(processes, spec))
    if spec.tls_port:
        _make_https_certificate(processes)
    if spec.guard:
        _make_member_certificates(folder)
        _make_tokens(folder)
    _update_nodes(processes, spec.guard)
    _update_proxies(processes, spec)


def check_place(folder: Folder) -> None:
    """Fails if the folder was moved or copied, because its settings still name the original's files
    until write_all() has run. A start runs it, but not after an unfinished reset."""
    advice = "move it back, and reset it there" if folder.has(RESETTING) else \
        f"{folder.command} start"
    for name in folder.names():
        if not re.search(rf"(?m)^(data|map) = {re.escape(_path(folder, '')[:-1])}/",
                         folder.read(f"{name}.conf")):
            raise Failure(f"{name}.conf names another directory, so {folder.path} was moved or "
                          f"copied\n  What to do: {advice}")


def check_no_reset_is_unfinished(folder: Folder) -> None:
    if folder.has(RESETTING):
        raise Failure(f"a reset of the cluster in {folder.path} did not finish\n"
                      f"  What to do: {folder.command} reset")


def _call(what: str, *command: object) -> str:
    """Runs a command and returns its output. The command prints its own errors."""
    run = subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, check=False)
    if run.returncode != 0:
        raise Failure(f"{what} could not be made")
    return run.stdout.decode(errors="replace").strip()


def _path(folder: Folder, file: str) -> str:
    """Returns the path of a file in the folder, quoted for a settings file."""
    return '"' + str(folder.path / file).replace("\\", "\\\\").replace('"', '\\"') + '"'


def _membership(folder: Folder, member: str) -> str:
    """Returns the setting with the certificate by which a process identifies itself to others."""
    certificate, key, authority = (_path(folder, f"certificates/{file}") for file in (
        f"{member}.pem", f"{member}.key", "authority.pem"))
    return (f'cluster : {{ tls = "only"; certificate = {certificate}; key = {key}; '
            f"authority = {authority}; }};")


def _node_lines(folder: Folder, name: str, guard: bool, admin: Optional[int],
                port: Optional[int] = None) -> List[str]:
    """Returns a node's settings. It listens on `port`, or else on the one in the map."""
    lines = [f"data = {_path(folder, name)};", f"map = {_path(folder, 'map.json')};",
             f'admin : {{ host = "127.0.0.1"; port = {admin}; }};']
    if port:
        lines.append(f'listen : {{ host = "127.0.0.1"; port = {port}; }};')
    return lines + ([_membership(folder, folder.replica_of(name))] if guard else [])


def _peers_line(port: int) -> str:
    return f'peers : {{ host = "127.0.0.1"; port = {port}; }};'


def _proxy_lines(folder: Folder, name: str, spec: Spec) -> List[str]:
    """Returns a proxy's settings. With access control, HTTPS replaces HTTP on the same port."""
    lines, offset = [f"map = {_path(folder, 'map.json')};"], number_of(name) - 1
    if any(proxy["name"] == name for proxy in folder.map().get("proxies", ())):
        lines.append(f'name = "{name}";')
    if peers := folder.port(name, "peers"):
        lines.append(_peers_line(peers))
    if folder.has_regions:
        scheme = "https" if spec.guard else "http"
        before, after = (spec.port + (offset + step) % spec.proxies for step in (-1, 1))
        lines += [f'zone = "{region_of(name)}";', f'page_remote = "{scheme}://127.0.0.1:{after}";',
                  f'cors_origins = "{scheme}://127.0.0.1:{before}, {scheme}://localhost:{before}";']
    if spec.guard:
        lines += [f'listen : {{ host = "{host()}"; plain = false; }};',
                  f"access = {_path(folder, 'access.conf')};", _membership(folder, "proxy")]
    else:
        lines.append(f'listen : {{ host = "{host()}"; port = {spec.port + offset}; }};')
    port, keys = (spec.port, "certificates") if spec.guard else (spec.tls_port, "tls")
    if port:
        lines.append(f"tls : {{ port = {port + offset}; certificate = "
                     f"{_path(folder, f'{keys}/proxy.pem')}; "
                     f"key = {_path(folder, f'{keys}/proxy.key')}; }};")
    return lines


def _write_settings(folder: Folder, name: str, lines: List[str]) -> None:
    folder.write(f"{name}.conf", "".join(f"{line}\n" for line in lines))


def _init_node(folder: Folder, name: str, cluster: str) -> str:
    """Creates a node's data directory, and returns its replica id."""
    return _call(f"the data directory of {name}", folder.program(name), "--init", "--data",
                 folder.path / name, "--cluster", cluster)


def _new_cluster_id() -> str:
    return "a" + secrets.token_hex(8)[1:]  # the "a" keeps the id from being 0


def _create_cluster(folder: Folder, spec: Spec, free: Iterator[int]) -> None:
    """The map comes last, so its presence says that the cluster is complete."""
    if any(folder.path.glob("node-[0-9]*.log")):
        raise Failure(f"{folder.path} has nodes that have run, but no map.json: put it back, or "
                      "stop the cluster and remove the directory to start over")
    names = [f"node-{number + 1}" for number in range(spec.nodes)]
    for name in {*folder.names("node"), *names}:  # an interrupted first start may have left these
        shutil.rmtree(folder.path / name, ignore_errors=True)
        folder.remove(f"{name}.conf")
    cluster, nodes = _new_cluster_id(), []
    for number, name in enumerate(names):
        zone = {"zone": string.ascii_lowercase[number % spec.zones]} if spec.zones else {}
        nodes.append({"name": name, "replica": _init_node(folder, name, cluster),
                      "host": "127.0.0.1", "port": next(free), **zone})
        _write_settings(folder, name, _node_lines(folder, name, False, next(free),
                                                  next(free) if folder.has_regions else None))
    folder.remove(f"{RELAY}.conf")
    if folder.has_regions:
        folder.write(f"{RELAY}.conf", "")
    namespaces = [{"id": number, "name": name, "kind": kind, "timeout_ms": TIMEOUT_MS,
                   **({"group_depth": 2} if name == "bank" else {})}
                  for number, (name, kind) in enumerate(NAMESPACES.items(), 1)]
    proxies = [{"name": f"proxy-{number + 1}", "host": "127.0.0.1", "port": next(free)}
               for number in range(spec.proxies)]
    for proxy in proxies if folder.has_regions else ():  # the port in the map is the relay's
        _write_settings(folder, str(proxy["name"]), [_peers_line(next(free))])
    node_lines, proxy_lines, namespace_lines = (
        ",\n".join(f"    {json.dumps(row)}" for row in rows)
        for rows in (nodes, proxies, namespaces))
    folder.write("map.json",
                 f'{{"cluster": "{cluster}", "epoch": 1, "replicas": {min(spec.nodes, 3)},\n'
                 ' "ledgers": true,\n'
                 f' "nodes": [\n{node_lines}\n ],\n "proxies": [\n{proxy_lines}\n ],\n'
                 f' "namespaces": [\n{namespace_lines}\n ]}}\n')


def _renew_node(folder: Folder, name: str, cluster: str) -> str:
    """Gives a node an empty store, and keeps what a user has added to its settings. Returns its new
    replica id."""
    replica = _init_node(folder, name, cluster)
    folder.write(f"{name}.conf", re.sub(rf'(?<=/certificates/){REPLICA}(?=\.(pem|key)")', replica,
                                        folder.read(f"{name}.conf")))
    return replica


def stores_of(folder: Folder) -> List[pathlib.Path]:
    """Returns the data directories of the cluster's nodes, including removed ones. A name such as
    node-20 proves nothing, since the folder may also hold the user's own files."""
    names, cluster = folder.names("node"), f"\ncluster {folder.map()['cluster']}\n"
    stores = [path for path in folder.path.iterdir() if path.name in names or (
        re.fullmatch("node-[0-9]+", path.name) and path.is_dir() and
        cluster in folder.read(f"{path.name}/IDENTITY"))]
    for link in filter(pathlib.Path.is_symlink, stores):
        raise Failure(f"{link} is a link, and a reset deletes nothing outside {folder.path}: "
                      "remove the link first")
    return stores


def renew_cluster(processes: Processes, stores: List[pathlib.Path]) -> None:
    """Replaces a stopped cluster with an empty one that has new ids. Its nodes, ports, namespaces,
    settings, authority and access file stay. The map comes last, so this can be repeated."""
    folder, cluster = processes.folder, _new_cluster_id()
    old, certificates = folder.map(), folder.path / "certificates"
    staying = {node["name"]: node for node in old["nodes"] if not node.get("leaving")}
    folder.write(RESETTING, "")
    for store in stores:
        shutil.rmtree(store)
    folder.remove(*(f"{name}.log" for name in folder.names()), *(
        f"certificates/{file.name}" for file in certificates.glob("*")
        if re.fullmatch(REPLICA, file.stem)))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        replicas = list(pool.map(lambda name: _renew_node(folder, name, cluster), staying))
    for replica in replicas if (certificates / "proxy.pem").exists() else ():
        _make_certificate("--member", replica, certificates)
    nodes = [{**{member: node[member] for member in NODE_MEMBERS if member in node},
              "replica": replica} for node, replica in zip(staying.values(), replicas)]
    # The names of removed namespaces, and that of the cluster's own, begin with an underscore.
    kept = [one for one in old["namespaces"] if not one["name"].startswith("_")]
    folder.write("map.json", json.dumps({
        **{member: old[member] for member in MAP_MEMBERS if member in old},
        "cluster": cluster, "epoch": 1, "nodes": nodes,
        "namespaces": [{**one, "id": number} for number, one in enumerate(kept, 1)]}, indent=1))
    for name in set(folder.names("node")) - set(staying):
        processes.forget(name)
    folder.remove(RESETTING)


def require_authority_key(folder: Folder) -> None:
    if not folder.has("certificates/authority.key"):
        raise Failure(f"{folder.path}/certificates has no authority.key to sign other nodes with: "
                      "stop the cluster, remove that folder, and the next start creates it again")


def create_node(folder: Folder, name: str, port: int, admin: int) -> None:
    """Creates the data directory and settings of a node that is not in the map yet."""
    guard = folder.is_guarded()
    if guard:
        require_authority_key(folder)
    replica = _init_node(folder, name, folder.map()["cluster"])
    if guard:
        _make_certificate("--member", replica, folder.path / "certificates")
    _write_settings(folder, name, _node_lines(folder, name, guard, admin, port))


def _update_nodes(processes: Processes, guard: bool) -> None:
    """Rewrites the nodes' settings if the folder has moved, or TLS was turned on or off."""
    folder = processes.folder
    for name in folder.names("node"):
        has = folder.read(f"{name}.conf")
        lines = _node_lines(folder, name, guard, folder.port(name, "admin"),
                            folder.port(name, "listen"))
        needed = {line for line in lines if line.startswith(("data ", "cluster "))}
        if not needed <= set(has.split("\n")) or \
                (not guard and _path(folder, "certificates/authority.pem") in has):
            processes.stop(name)
            _write_settings(folder, name, lines)


def _update_proxies(processes: Processes, spec: Spec) -> None:
    """Rewrites a proxy's settings only if they are wrong, so that a user's additions are kept."""
    folder = processes.folder
    for name in (f"proxy-{number + 1}" for number in range(spec.proxies)):
        lines = _proxy_lines(folder, name, spec)
        if not set(lines) <= set(folder.read(f"{name}.conf").split("\n")) or \
                (folder.port(name, "tls") and not spec.guard and not spec.tls_port):
            processes.stop(name)
            # One event loop is enough, since all processes share the cores of this machine.
            _write_settings(folder, name, [lines[0], "loops = 1;", *lines[1:]])
        # QUORATE_LISTEN has chosen an open port, but not that web pages may use it. A user's own
        # setting access stays as it is.
        text = folder.read(f"{name}.conf")
        if host() != "127.0.0.1" and "access" not in own_settings.parse(text):
            _write_settings(folder, name, [*text.splitlines(), 'access = "direct";'])
    for name in folder.names("proxy"):
        if number_of(name) > spec.proxies:
            processes.stop(name)
            folder.remove(f"{name}.conf")


def _make_certificate(*arguments: object) -> str:
    return _call("a certificate", MAKE_CERTIFICATE, *arguments)


def _make_https_certificate(processes: Processes) -> None:
    place = processes.folder.path / "tls"
    if (place / "proxy.pem").exists():
        if subprocess.run(["openssl", "x509", "-in", place / "proxy.pem", "-noout", "-checkend",
                           str(CERTIFICATE_SECONDS_LEFT)], stdout=subprocess.DEVNULL,
                          check=False).returncode == 0:
            return
        shutil.rmtree(place)
        for name in processes.running("proxy"):
            processes.stop(name)
    print(_make_certificate(place))


def _make_member_certificates(folder: Folder) -> None:
    """The proxies' certificate is made last, so it shows that all exist. The CA's key is kept for
    nodes that are added later; only the user can read it."""
    place = folder.path / "certificates"
    if (place / "proxy.pem").exists():
        return
    shutil.rmtree(place, ignore_errors=True)
    _make_certificate("--authority", place)
    for member in [*map(folder.replica_of, folder.names("node")), "proxy"]:
        _make_certificate("--member", member, place)


def _make_tokens(folder: Folder) -> None:
    """Writes each token to NAME.header only. The access file comes last, so its presence shows that
    all tokens exist."""
    if not folder.has("access.conf"):
        entries = []
        for name, rights in RIGHTS.items():
            token = secrets.token_hex(32)
            folder.write(f"{name}.header", f"Authorization: Bearer {token}\n", 0o600)
            digest = hashlib.sha256(token.encode()).hexdigest()
            entries.append(f'  {{ name = "{name}"; tokens = [ "{digest}" ]; {rights} }}')
        folder.write("access.conf", "identities = (\n" + ",\n".join(entries) + " );\n", 0o600)
    for name in RIGHTS:
        if not folder.has(f"{name}.header"):
            raise Failure(f"{folder.path}/{name}.header is gone; remove {folder.path}/access.conf "
                          "to get new tokens")
