"""Runs nginx in front of a cluster's proxies, as the manual configures it."""
from __future__ import annotations

import contextlib
import pathlib
import re
import subprocess
from typing import ContextManager, Iterator

from cluster import Cluster, die_with_parent, wait_until
from manual.pages import plain_configuration


def compressing_nginx(cluster: Cluster) -> ContextManager[str]:
    return nginx(cluster, "gzip on; gzip_types *; gzip_min_length 1;")


@contextlib.contextmanager
def nginx(cluster: Cluster, settings: str = "", certificates: pathlib.Path | None = None) \
        -> Iterator[str]:
    """Yields its URL. With a folder of `certificates` it serves HTTPS."""
    port, site = cluster.ports.take(), plain_configuration("nginx")
    proxies = "".join(f"server 127.0.0.1:{proxy.http_port}; " for proxy in cluster.proxies)
    listen = f"listen 127.0.0.1:{port}" + (
        f" ssl; ssl_certificate {certificates}/proxy.pem; "
        f"ssl_certificate_key {certificates}/proxy.key;" if certificates else ";")
    for printed, own in (r"(server \S+; )+", proxies), ("listen 80;", listen):
        site, count = re.subn(printed, own, site)
        assert count == 1, f"the manual's configuration no longer has {printed}"
    for name in re.findall(r"(\w+) [^;]*;", settings):  # They take the place of the manual's.
        site = re.sub(rf"\b{name} [^;]*;", "", site)
    with running_nginx(cluster.folder, port, f"{settings} {site}"):
        yield f"http{'s' if certificates else ''}://127.0.0.1:{port}"


@contextlib.contextmanager
def running_nginx(folder: pathlib.Path, port: int, site: str) -> Iterator[None]:
    paths = "".join(f"{name}_temp_path {folder}/nginx; "
                    for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (folder / "nginx.conf").write_text(
        f"daemon off; master_process off; pid {folder}/{port}.pid;\n"
        f"error_log {folder}/nginx-{port}.log info; events {{ worker_connections 1000; }}\n"
        f"http {{ access_log off; {paths} {site} }}")
    with subprocess.Popen(["/usr/sbin/nginx", "-e", "stderr", "-c", f"{folder}/nginx.conf"],
                          preexec_fn=die_with_parent) as process:
        try:
            wait_until((folder / f"{port}.pid").exists, 30, "nginx listens")
            yield
        finally:
            process.terminate()
