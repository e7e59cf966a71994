#!/usr/bin/env python3
# labels: integration night clock
"""containers.md and recovery.md are typed under a real Kubernetes, which boot_kubernetes starts."""
import json
import pathlib
import shutil
import subprocess
import unittest

from cluster import ROOT
from hosts.buildah import Buildah
from hosts.engines import EngineTest
from manual.pages import block
from operations import destinations

PROGRAMS = {
    "kubernetes-server=1.34.3": ["kube-apiserver", "kube-controller-manager", "kube-scheduler",
                                 "kube-proxy", "kubelet"],
    "kubernetes-client=1.34.3": ["kubectl"], "coredns=1.8.4": ["coredns"]}
URL = "https://quorate-https:7443"


def volume(machine: int, name: str) -> str:
    return json.dumps({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"{name}-{machine}"},
        "spec": {"capacity": {"storage": "20Gi"}, "accessModes": ["ReadWriteOnce"],
                 "local": {"path": f"/volume/{name}"},
                 "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [
                     {"key": "kubernetes.io/hostname", "operator": "In",
                      "values": [f"machine-{machine}"]}]}]}}}})


class Kubernetes(EngineTest):
    packages = "containerd,containernetworking-plugins,etcd-server,iproute2,iptables,tini"
    engine = "exec boot_kubernetes"

    @classmethod
    def make_system(cls, folder: pathlib.Path) -> Buildah:
        for release in PROGRAMS:
            destinations.fetch(release)
        buildah = super().make_system(folder)
        for release, names in PROGRAMS.items():
            for name in names:
                shutil.copy(destinations.prefix_of(release) / "bin" / name, cls.system / "usr/bin")
        shutil.copy(ROOT / "tests/integration/hosts/boot_kubernetes", cls.system / "usr/bin")
        cls.make_pause(buildah)
        return buildah

    @classmethod
    def make_pause(cls, buildah: Buildah) -> None:
        """It stands in for the image that holds a pod's namespaces."""
        subprocess.run(["cc", "-static", "-xc", "-o", program := buildah.folder / "pause", "-"],
                       input=b"int pause(void); int main(void) { return pause(); }", check=True)
        pause = buildah.call("from", "scratch")
        buildah.call("add", pause, program, "/pause")
        buildah.call("config", '--entrypoint=["/pause"]', pause)
        buildah.call("commit", pause, f"docker-archive:{cls.system}/pause.tar:pause:latest")

    def add_volumes(self, name: str) -> None:
        for machine in 1, 2, 3:
            self.type(f"kubectl create -f - <<'END'\n{volume(machine, name)}\nEND")

    def await_well(self) -> str:
        return self.type("until kubectl exec quorate-1 -- quorate status --wait 200; do\n"
                         "sleep 5; done")

    def test_a_cluster_outlasts_a_pod_an_upgrade_and_the_loss_of_everything(self) -> None:
        self.type("""until [ "$(kubectl get nodes | grep -cw Ready)" = 3 ]; do sleep 2; done
            mkdir -p deploy/container
            sed 's/image: quorate/&\\n          imagePullPolicy: Never/' \\
                /source/deploy/container/kubernetes.yaml >deploy/container/kubernetes.yaml""")
        self.serve_destination("10.9.0.254:9000")
        self.add_volumes("first")
        self.type(block("containers", "kubectl wait").replace(
            "--name", "--backup-to offsite:backups --name", 1) + """
            kubectl exec quorate-0 -- quorate namespace add bank --kind cas
            kubectl exec quorate-0 -- quorate token add teller --write bank >shop.token
            cp cluster-authority.pem trusted.pem
            address=$(kubectl get service quorate-https -o jsonpath='{.spec.clusterIP}')
            echo "$address quorate-https" >>/etc/hosts""")
        self.use_bank(URL, 20)
        self.await_hourly_backups()

        self.type("kubectl delete pod quorate-2 --grace-period 1")
        self.use_bank(URL, 20)
        self.await_well()
        self.type(block("containers", "kubectl replace") + block("containers", "--may-stop; do"))
        self.await_well()
        saved = self.use_bank(URL, 20)
        self.assertIn("whole", self.type(block("containers", "--back-up").replace(
            "docker compose exec node-1", "kubectl exec quorate-0 --")))

        self.type("kubectl delete statefulset/quorate secret/quorate; kubectl delete pvc --all")
        self.add_volumes("second")
        self.assertIn("teller", self.type(block("recovery", "kubectl wait").replace(
            "--settings", "--settings --tokens")))
        self.assertEqual(self.use_bank(URL, 0), saved)


if __name__ == "__main__":
    unittest.main()
