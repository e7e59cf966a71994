#!/usr/bin/env python3
# labels: integration night clock
"""The programs do the main job on Debian 12's own kernel, under qemu. The machine has no network to
the outside, and its clock counts instructions, so other work on the host causes no timeouts."""
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from cluster import BIN
from hosts import other_systems

TOOLS = "ip", "tc", "ss", "curl"
MODULES = "veth", "sch_netem", "inet_diag", "tcp_diag"
# The nodes are at the end of a line with a round trip of 1 ms, as between two zones. Busybox
# prefers its own commands, so the tools are named by their paths.
INIT = r"""#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/tools:/bin LD_LIBRARY_PATH=/libraries
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev
trap 'tail -n 5 /tmp/*.log; poweroff -f' EXIT
set -e
for module in veth sch_netem inet_diag tcp_diag; do insmod /$module.ko; done
ip=/tools/ip
$ip link set lo up; $ip netns add far; $ip link add here type veth peer name there netns far
$ip address add 10.9.0.1/24 dev here; $ip -n far address add 10.9.0.2/24 dev there
$ip link set here up; $ip -n far link set there up; $ip -n far link set lo up
/tools/tc qdisc add dev here root netem delay 500us limit 10000
/tools/tc -n far qdisc add dev there root netem delay 500us limit 10000
echo 4194304 >/proc/sys/net/core/rmem_max
for n in 1 2 3; do
    replica=$(quorate-node --init --data /tmp/node-$n --cluster 00000000000000a1)
    nodes="$nodes${nodes:+,}"'{"name":"node-'$n'","replica":"'$replica'",
        "host":"10.9.0.2","port":710'$n'}'
done
echo '{"cluster":"00000000000000a1","epoch":1,"replicas":3,"nodes":['"$nodes"'],"namespaces":[
    {"id":1,"name":"default","kind":"mixed"},{"id":2,"name":"bank","kind":"cas"},
    {"id":3,"name":"social","kind":"crdt"}]}' >/tmp/map.json
url=http://127.0.0.1:8080/v1
ask() { curl -fsS --retry 20 --retry-delay 1 --retry-connrefused "$@"; }
start_nodes() {
    for n in 1 2 3; do
        QUORATE_NODE_DATA=/tmp/node-$n QUORATE_NODE_MEMORY_BYTES=536870912 \
            QUORATE_NODE_CLUSTER_TLS=off \
            $ip netns exec far quorate-node --map /tmp/map.json 2>/tmp/node-$n.log &
        pids="$pids $!"
    done
}
ping -c 2 10.9.0.2 >/dev/null
start_nodes
QUORATE_PROXY_LOOPS=1 QUORATE_PROXY_LISTEN_PORT=8080 quorate-proxy --map /tmp/map.json \
    2>/tmp/proxy.log &
read_values() {
    for size in 0 100 4097 1000000; do for level in eventual session quorum strong all; do
        ask -o /tmp/got "$url/kv/default/$size?level=$level&timeout=30s"; cmp /tmp/got /tmp/$size
    done; done
}
for size in 0 100 4097 1000000; do
    head -c $size /dev/urandom >/tmp/$size
    ask -T /tmp/$size "$url/kv/default/$size?level=all&timeout=30s"
done
read_values
ask -o /dev/null "$url/kv/default/1000000?level=eventual&timeout=30s&#[1-12]" >/dev/null
/tools/ss -tiH state established dst 10.9.0.2 | grep -o 'rcv_ssthresh:[0-9]*'
ask -o /dev/null -H Content-Type:application/x-ndjson "$url/batch?atomic=1" \
    -H 'Idempotency-Key: "transfer"' --data-binary '{"op":"add","ns":"bank","key":"a","by":-7}
     {"op":"add","ns":"bank","key":"b","by":7}'
ask -o /dev/null -H Content-Type:text/plain -H 'Idempotency-Key: "post"' -d hello \
    "$url/timelines/social/news?level=all"
kill -9 $pids; wait $pids || true
start_nodes
read_values
echo "balances $(ask --http2-prior-knowledge $url/kv/bank/a) $(ask $url/kv/bank/b)"
echo "timeline $(ask $url/timelines/social/news)"
echo "done on $(uname -r)"
"""


def run(line: str, folder: pathlib.Path) -> str:
    return subprocess.run(line, shell=True, cwd=folder, stdout=subprocess.PIPE, text=True,
                          check=True).stdout


def unpack_kernel(work: pathlib.Path) -> pathlib.Path:
    """Downloads its package without installing it."""
    package = re.search(r"Depends: (linux-image-6\.1\.\S+)",
                        run("apt-cache depends linux-image-cloud-amd64 || true", work))
    if package is None:
        raise unittest.SkipTest("apt does not offer the kernel of Debian 12 for amd64 here")
    modules = " ".join(f"'*/{name}.ko*'" for name in MODULES)
    run(f"apt-get download {package[1]} && dpkg-deb --fsys-tarfile *.deb | "
        f"tar -x --wildcards '*/vmlinuz*' {modules}", work)
    return next(work.glob("boot/vmlinuz*"))


def make_initrd(work: pathlib.Path) -> pathlib.Path:
    root, modules = work / "root", list(work.rglob("*.ko*"))
    for folder in "bin tools libraries lib64 proc sys dev tmp run var/run".split():
        (root / folder).mkdir(parents=True)
    for module in modules:
        run(f"xz -dcf {module} >{module.name.removesuffix('.xz')}", root)
    shutil.copy(str(shutil.which("busybox")), root / "bin")
    shutil.copy("/lib64/ld-linux-x86-64.so.2", root / "lib64")
    for program in BIN / "quorate-node", BIN / "quorate-proxy", *map(shutil.which, TOOLS):
        shutil.copy(str(program), root / "tools")
        for library in re.findall(r"=> (/\S+)", run(f"ldd {program}", work)):
            shutil.copy(library, root / "libraries")
    (root / "init").write_text(INIT)
    (root / "init").chmod(0o755)
    run("find . | busybox cpio -o -H newc >../initrd", root)
    return work / "initrd"


class DebianKernel(unittest.TestCase):
    def test_the_main_job(self):
        other_systems.require("qemu-system-x86_64", "busybox", *TOOLS)
        work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        said = run(f"qemu-system-x86_64 -kernel {unpack_kernel(work)} -initrd {make_initrd(work)} "
                   "-nographic -no-reboot -nic none -m 3072 -cpu Nehalem -icount shift=0,sleep=off "
                   "-append 'console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests' "
                   "</dev/null | tr -cd '[:print:]\\n'", work)
        self.assertRegex(said, r"balances -7 7\ntimeline .*hello.*\s+done on 6\.1\.")
        # On this kernel, a receive buffer that is set after connecting keeps the first window.
        windows = re.findall(r"rcv_ssthresh:(\d+)", said)
        self.assertGreater(max(map(int, windows)), 256 << 10, said)


if __name__ == "__main__":
    unittest.main()
