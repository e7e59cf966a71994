"""Clusters whose proxies know each other, and whose links can be given TLS."""
import pathlib
import re
import shutil
import ssl
import subprocess
import tempfile

from cluster import PATIENCE, ROOT, Cluster, wait_until

NAMESPACES = [{"id": 1, "name": "default", "kind": "cas", "timeout_ms": int(5000 * PATIENCE)}]


class SeatedCluster(Cluster):
    """Its proxies are in the map and know which they are."""

    def __init__(self, namespaces=NAMESPACES, **options):
        super().__init__(namespaces=namespaces, **options)
        places = []
        for proxy in self.proxies:
            with open(proxy.config, "a") as config:
                config.write(f'name = "{proxy.name}";\n')
            places.append({"name": proxy.name, "host": "127.0.0.1", "port": self.ports.take()})
        self.places = places
        self.write_map(proxies=places)

    def start(self):
        super().start()
        wait_until(self.proxies_have_met, 30, "the proxies have met")
        return self

    def proxies_have_met(self):
        """Whether every loop of each proxy has reached every other."""
        for proxy in self.proxies:
            loops = int(re.search(r"event=proxy.started .*loops=(\d+)", proxy.last_log())[1])
            for other in self.proxies:
                ups = re.findall(rf"event=peer.up proxy={other.name} ", proxy.log())
                if len(ups) < (0 if other is proxy else loops):
                    return False
        return True


class SecurableCluster(SeatedCluster):
    """Has an authority, and a certificate for each member. `mode` is that of all it starts."""

    def __init__(self, mode):
        self.authority = pathlib.Path(tempfile.mkdtemp(prefix="quorate-links-"))
        self.authority.rmdir()
        super().__init__(nodes=3, proxies=2, proxy_settings="loops = 1; stop_delay = 0;")
        self.certify("--authority", self.authority)
        self.certify("--member", "proxy", self.authority)
        for process in self.processes():
            process.mode = None
            self.set_mode(process, mode)

    def certify(self, *arguments):
        subprocess.run([ROOT / "deploy" / "make-certificate", *arguments], check=True,
                       stdout=subprocess.DEVNULL)

    def certificate(self, process):
        """The path without its ending."""
        who = process.replica if process in self.nodes else "proxy"
        self.certify("--member", who, self.authority)
        return self.authority / who

    def set_mode(self, process, mode):
        """From its next start on."""
        text = re.sub(r"cluster : \{.*\};\n", "", process.config.read_text())
        if mode != "off":
            path = self.certificate(process)
            text += (f'cluster : {{ tls = "{mode}"; certificate = "{path}.pem"; '
                     f'key = "{path}.key"; authority = "{self.authority}/authority.pem"; }};\n')
        process.config.write_text(text)
        process.mode = mode
        if mode == "only" and process in self.nodes:
            process.context = self.context(certified=True)

    def context(self, certified, who="proxy"):
        context = ssl.create_default_context(cafile=self.authority / "authority.pem")
        if certified:
            context.load_cert_chain(self.authority / f"{who}.pem", self.authority / f"{who}.key")
        return context

    def plain_links(self):
        return sum(process.metric(name) for processes, name in (
            (self.nodes, "quorate_node_links_plain"), (self.proxies, "quo_links_plain"))
            for process in processes)

    def _end(self):
        super()._end()
        shutil.rmtree(self.authority, ignore_errors=True)
