"""Runs nginx in front of a cluster's proxies, as the manual configures it, and with gzip."""
import contextlib
import re
import subprocess
from typing import Iterator

from cluster import ROOT, Cluster, die_with_parent, wait_until


@contextlib.contextmanager
def compressing_nginx(cluster: Cluster) -> Iterator[str]:
    """Yields its URL."""
    folder, port = cluster.folder, cluster.ports.take()
    page = (ROOT / "deploy/docs/load-balancer.md").read_text()
    site = page.split("```nginx")[1].split("```")[0]
    proxies = "".join(f"server 127.0.0.1:{proxy.http_port}; " for proxy in cluster.proxies)
    for printed, own in (r"(server \S+; )+", proxies), ("listen 80;", f"listen 127.0.0.1:{port};"):
        site, count = re.subn(printed, own, site)
        assert count == 1, f"the manual's configuration no longer has {printed}"
    paths = "".join(f"{name}_temp_path {folder}/nginx; "
                    for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (folder / "nginx.conf").write_text(
        f"daemon off; master_process off; pid {folder}/nginx.pid; error_log stderr; events {{}}\n"
        f"http {{ access_log off; gzip on; gzip_types *; gzip_min_length 1; {paths} {site} }}")
    with subprocess.Popen(["/usr/sbin/nginx", "-e", "stderr", "-c", f"{folder}/nginx.conf"],
                          preexec_fn=die_with_parent) as process:
        try:
            wait_until((folder / "nginx.pid").exists, 30, "nginx listens")
            yield f"http://127.0.0.1:{port}"
        finally:
            process.terminate()
