"""The machines of one run: a network namespace, an address, and for nodes a disk, for each."""
import asyncio
import collections
import fcntl
import itertools
import json
import os
import pathlib
import re
import secrets
import signal
import subprocess
import time

from sandbox import Unavailable, command, die_with_parent

NODE_PORT, PEER_PORT, HTTP_PORT, RELAY_PORT = 7001, 7002, 7000, 9000
RELAY_MARK = 77  # of the relay's own connections
DRIVER = "10.77.0.1"
VOLUME_BYTES = 192 << 20
NAMESPACES = {"lww": "lww", "bank": "cas", "mixed": "mixed", "social": "crdt"}  # name -> kind
NODE_SETTINGS = """
cache_bytes = 8388608;
write_buffer_bytes = 4194304;
disk_reserve_bytes = 16777216;
reader_threads = 2;
"""
FS_IOC_SHUTDOWN, WITHOUT_FLUSHING = 0x8004587D, 2
_CONSENSUS = re.compile(rb"^quo_consensus_(\w+)_total (\d+)$", re.MULTILINE)
BAD_WORDS = re.compile(r"(Sanitizer|runtime error:|terminate called|[Aa]ssert|INVARIANT|REQUIRE)")
READY_SECONDS = 60
# A node that says this stops voting 70 s after its start, and for at least as long.
CLOCK_WAS_AHEAD, VOTE_WAIT_SECONDS = "the clock was ahead", 70
EMPTIED_SECONDS = 3
STOP_SECONDS = 30


class Machine:
    """One program in its network namespace. `wanted` says whether it ought to run now."""

    zone = ""  # where it stands

    def __init__(self, world, name, program, address):
        self.world, self.name, self.program, self.address = world, name, program, address
        self.network = f"quo{world.tag}-{name}"
        self.config = world.folder / f"{name}.conf"
        self.log_path = world.folder / f"{name}.log"
        self.clock_file = world.folder / f"{name}.clock"
        self.process = None
        self.wanted = False
        self.paused = False
        self.starts = 0
        self.peak = 0
        self.rules = ""

    def make_network(self):
        command("ip", "netns", "add", self.network)
        command("ip", "link", "add", "up0", "netns", self.network, "type", "veth", "peer", "name",
                self.name)
        command("ip", "link", "set", self.name, "master", "bridge", "up")
        inside = ("ip", "-n", self.network)
        command(*inside, "address", "add", f"{self.address}/24", "dev", "up0")
        command(*inside, "link", "set", "up0", "up")
        command(*inside, "link", "set", "lo", "up")

    def inside(self, *arguments):
        return ("nsenter", f"--net=/run/netns/{self.network}", *map(str, arguments))

    def environment(self):
        """As arguments of env(1), so that only the program itself gets them."""
        if not self.world.faketime:
            return ()
        return (f"LD_PRELOAD={self.world.faketime}", f"FAKETIME_TIMESTAMP_FILE={self.clock_file}",
                "FAKETIME_NO_CACHE=1", "DONT_FAKE_MONOTONIC=1")

    def set_clock(self, offset):
        """Seconds that its wall clock is ahead."""
        fresh = self.clock_file.with_suffix(".new")
        fresh.write_text(f"{offset:+.3f}\n")
        fresh.rename(self.clock_file)

    def start(self):
        self.wanted, self.paused = True, False
        self.starts += 1
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                self.inside("env", *self.environment(), self.world.programs / self.program,
                            "--config", self.config),
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.world.folder,
                preexec_fn=die_with_parent)

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def signal(self, number):
        if self.alive():
            self.process.send_signal(number)

    def kill(self):
        self.wanted = False
        self.note_memory()
        if self.alive():
            self.process.kill()
        self.process.wait()

    def pause(self):
        self.paused = True
        self.signal(signal.SIGSTOP)

    def resume(self):
        self.paused = False
        self.signal(signal.SIGCONT)

    def ask_to_stop(self):
        if self.wanted:
            self.note_memory()
            self.wanted = False
            self.signal(signal.SIGTERM)

    def note_memory(self):
        """Keeps the highest resident size ever seen, in bytes."""
        try:
            status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        except (OSError, AttributeError):
            return
        match = re.search(r"VmHWM:\s+(\d+) kB", status)
        if match:
            self.peak = max(self.peak, int(match.group(1)) * 1024)

    async def ask(self, path):
        """(status, body), (0, b"") if it does not answer within a second."""
        try:
            reader, writer = await asyncio.wait_for(
                asyncio.open_connection(self.address, HTTP_PORT), 1)
        except (OSError, asyncio.TimeoutError):
            return 0, b""
        try:
            writer.write(f"GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n".encode())
            head, _, body = (await asyncio.wait_for(reader.read(), 1)).partition(b"\r\n\r\n")
            return int((head.split()[1:2] or [0])[0]), body
        except (OSError, asyncio.TimeoutError):
            return 0, b""
        finally:
            writer.close()

    async def ready(self):
        """Whether it serves; of a proxy, whether every partition has a quorum."""
        return (await self.ask("/readyz?quorum=1"))[0] == 200

    def log_tail(self, lines=25):
        text = self.log_path.read_text(errors="replace") if self.log_path.exists() else ""
        return f"--- {self.name}\n" + "\n".join(text.rstrip().split("\n")[-lines:])

    def is_full(self):
        """Whether it may refuse to start, since its disk is full or was so a moment ago."""
        return False

    def bad_lines(self):
        if not self.log_path.exists():
            return []
        return [line for line in self.log_path.read_text(errors="replace").split("\n")
                if BAD_WORDS.search(line)]


class Node(Machine):
    """`disk` is its volume's mount point; the data directory lies below it."""

    emptied = 0  # when its filler was last taken away
    leaves = False  # or has left already
    lost = False  # with its disk
    witness = None

    def make_disk(self):
        self.disk = self.world.folder / f"{self.name}.disk"
        self.disk.mkdir()
        if self.world.volumes:
            self.image = self.world.images / f"{self.name}.img"
            with open(self.image, "wb") as out:
                out.truncate(VOLUME_BYTES)
            command("mkfs.ext4", "-q", "-m", "0", self.image)
        self.mount()
        made = command(self.world.programs / self.program, "--init", "--data", self.disk / "data",
                       "--cluster", self.world.cluster_id)
        self.replica = made.strip()
        self.config.write_text(
            f'data = "{self.disk}/data";\nmap = "{self.world.folder}/map.json";\n'
            f'admin : {{ host = "{self.address}"; port = {HTTP_PORT}; }};\n'
            f'listen : {{ host = "{self.address}"; port = {NODE_PORT}; }};\n{NODE_SETTINGS}'
            'cluster : { tls = "off"; };\n'
            + self.world.collecting())

    async def ready(self):
        """Whether it serves, or waits to be added to the cluster: a cancelled plan takes out again
        who has come."""
        status, body = await self.ask("/readyz")
        return status == 200 or b"waits to be added" in body

    def place(self):
        """What a plan has to know of it."""
        return {"name": self.name, "host": self.address, "port": NODE_PORT,
                **({"zone": self.zone} if self.zone else {})}

    def mount(self):
        if self.world.volumes:
            command("mount", "-o", "loop,noatime", self.image, self.disk)
        else:
            command("mount", "-t", "tmpfs", "-o", f"size={VOLUME_BYTES}", "tmpfs", self.disk)

    def lose_power(self):
        """The process and all that no fsync has brought to the disk are gone."""
        self.signal(signal.SIGSTOP)
        handle = os.open(self.disk, os.O_RDONLY)
        try:
            fcntl.ioctl(handle, FS_IOC_SHUTDOWN, WITHOUT_FLUSHING.to_bytes(4, "little"))
        finally:
            os.close(handle)
        self.kill()
        command("umount", self.disk)
        self.mount()

    def lose_disk(self):
        """The process and all that it had are gone for ever."""
        self.leaves = self.lost = True
        self.kill()
        self.drop_disk()

    def accept_loss(self):
        """Restarts it, so that it votes with what it has."""
        command(*self.inside(self.world.programs / self.program, "--config", self.config,
                             "--accept-loss"))
        self.world.end(self)
        self.start()

    def drop_disk(self):
        command("umount", self.disk)
        if self.world.volumes:
            self.image.unlink()

    def free_bytes(self):
        disk = os.statvfs(self.disk)
        return disk.f_bavail * disk.f_frsize

    def fill(self, leave):
        """Fills the disk but for `leave` bytes."""
        size = max(0, self.free_bytes() - leave)
        with open(self.filler(), "wb") as out:
            for step in (size, 0):
                try:
                    if step:
                        os.posix_fallocate(out.fileno(), 0, step)
                    elif leave == 0:
                        out.seek(0, os.SEEK_END)
                        for _ in range(4096):
                            out.write(bytes(4096))
                            out.flush()
                except OSError:
                    continue

    def empty(self):
        if self.filler().exists():
            self.emptied = time.monotonic()
            self.filler().unlink()

    def filler(self):
        return self.disk / "filler"

    def is_full(self):
        return self.filler().exists() or time.monotonic() - self.emptied < EMPTIED_SECONDS


    def watch_promises(self):
        """Starts the witness of what it promises."""
        self.witness = subprocess.Popen(
            [self.world.tools["witness"], self.world.folder / "map.json", self.name],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent)

    def hear_witness(self):
        """Ends it, and returns what it has to say."""
        said = self.witness.communicate(timeout=STOP_SECONDS)[0].split("\n")
        self.world.problems += [line for line in said if line.startswith("BROKEN")]
        if self.witness.returncode != 0:
            self.world.problems.append(f"the witness of {self.name} ended with "
                                       f"{self.witness.returncode}")
        return f"{self.name}: {said[-2]}"


class Proxy(Machine):
    """`relay` is the process in its namespace through which it reaches the nodes, or None."""

    relay = None

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.numbers, self.before = collections.Counter(), {}  # of consensus; a restart begins at 0

    async def note_numbers(self):
        status, text = await self.ask("/metrics")
        for name, value in _CONSENSUS.findall(text) if status == 200 else ():
            name, value = name.decode(), int(value)
            self.numbers[name] += max(0, value - self.before.get(name, 0))
            if value < self.before.get(name, 0):
                self.numbers[name] += value
            self.before[name] = value

    def make_config(self, through_relay, loops):
        world = self.world
        if through_relay:
            links = [f"{RELAY_PORT + i}:{node.address}:{NODE_PORT}"
                     for i, node in enumerate(world.nodes)]
            self.relay = subprocess.Popen(
                self.inside(world.tools["relay"], *links), stdin=subprocess.PIPE,
                stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent)
            if self.relay.stdout.readline() != "ready\n":
                raise Unavailable("the relay does not start")
            detours = (f"ip daddr {node.address} tcp dport {NODE_PORT} meta mark != {RELAY_MARK} "
                       f"redirect to :{RELAY_PORT + i}" for i, node in enumerate(world.nodes))
            command(*self.inside("nft", "-f", "-"), text="\n".join((
                "table ip detour {", "chain output {", "type nat hook output priority -100;",
                *detours, "}", "}", "")))
        self.config.write_text(
            f'map = "{world.folder}/map.json";\n'
            f'listen : {{ host = "{self.address}"; port = {HTTP_PORT}; }};\n'
            'access = "none";\ncluster : { tls = "off"; };\n'
            f'name = "{self.name}";\nloops = {loops};\n'
            + (f'zone = "{self.zone}";\n' if self.zone else ""))
        for i in range(len(world.nodes)):
            for direction in (0, 1):
                self.slow(i, direction)

    def distance(self, node):
        """Seconds that a message takes to this node in any case."""
        return 0 if self.world.hosts[node].zone == self.zone else self.world.options["apart"]

    def slow(self, node, direction, delay=0.0, jitter=0.0, rate=0):
        """delay < 0: the link stalls. direction 0: to the node, 1: back. `node` counts those that
        were there at the beginning; those that come later have no relay."""
        if self.relay:
            delay += self.distance(node) if delay >= 0 else 0
            self.relay.stdin.write(f"{node} {direction} {int(delay * 1e6)} {int(jitter * 1e6)} "
                                   f"{rate}\n")
            self.relay.stdin.flush()


class World:
    def __init__(self, folder, programs, tools, tag, options):
        """tools: relay, witness. options: nodes, proxies; zones: how many, 0 for none; apart:
        seconds between them for a message through a relay; relays: how many proxies have one; skew:
        own clocks; witnesses: whether nodes have one;
        volumes: disks that can lose power, not tmpfs; retention: of Idempotency-Keys, seconds."""
        self.folder, self.programs, self.tools = folder, programs, tools
        self.tag, self.options = tag, options
        self.cluster_id = f"{secrets.randbits(64) | 1:016x}"
        self.volumes = options["volumes"]
        self.faketime = faketime_library() if options["skew"] else None
        self.cut = {}  # fault -> {(from, to): share of packets lost}
        self.problems = []  # processes that ended although nobody asked them to, and the like
        self.notes = []
        self.hosts, self.numbers = [], itertools.count(1)  # all machines that there ever were
        self.clock = 0  # seconds that those are ahead to which nothing is done
        self.nodes = [self.make_node() for _ in range(options["nodes"])]
        self.proxies = [Proxy(self, f"proxy-{i}", "quorate-proxy", f"10.77.0.{100 + i}")
                        for i in range(1, options["proxies"] + 1)]
        for number, proxy in enumerate(self.proxies):
            proxy.zone = self.zone_of(number, options["zones"])
        self.hosts += self.proxies

    @property
    def machines(self):
        return self.nodes + self.proxies

    @staticmethod
    def zone_of(number, zones):
        return chr(ord("a") + number % zones) if zones else ""

    def make_node(self):
        """Those that come later are in one zone more."""
        number, zones = next(self.numbers), self.options["zones"]
        node = Node(self, f"node-{number}", "quorate-node", f"10.77.0.{10 + number}")
        node.zone = self.zone_of(number - 1, zones + (zones > 0 and number > self.options["nodes"]))
        self.hosts.append(node)
        return node

    def new_node(self):
        """Starts one that waits to be added."""
        node = self.make_node()
        node.make_network()
        node.set_clock(self.clock)
        node.make_disk()
        self.nodes.append(node)
        node.start()
        return node

    def dismiss(self, node):
        """It has left the cluster: it is switched off, and its disk is used for something else."""
        self.nodes.remove(node)
        if not node.lost:
            self.end(node)
            node.drop_disk()

    def set_clocks(self, offset):
        self.clock = offset
        for machine in self.machines:
            machine.set_clock(offset)

    def collecting(self):
        """What nodes are told of deletes, if they are to be collected while the run lasts."""
        grace = self.options["grace"]
        if not grace:
            return ""
        return (f"delete_grace_ms = {grace * 1000:.0f};\nallow_short_delete_grace = true;\n"
                "collect_every_ms = 2000;\n")

    def build(self):
        """Everything but the processes. The bridge is in the sandbox's own network."""
        command("ip", "link", "set", "lo", "up")
        command("ip", "link", "add", "bridge", "type", "bridge")
        command("ip", "address", "add", f"{DRIVER}/24", "dev", "bridge")
        command("ip", "link", "set", "bridge", "up")
        for machine in self.machines:
            machine.make_network()
            machine.set_clock(0)
        self.apply_cuts()  # none yet; but a machine without nft shows itself now
        self.images = self.folder / "images"
        self.images.mkdir()
        command("mount", "-t", "tmpfs", "tmpfs", self.images)
        for node in self.nodes:
            node.make_disk()
        (self.folder / "map.json").write_text(self.map_document())
        for i, proxy in enumerate(reversed(self.proxies)):
            proxy.make_config(i < self.options["relays"], 2 if proxy is self.proxies[0] else 1)

    def map_document(self):
        return json.dumps({
            "cluster": self.cluster_id, "epoch": 1, "replicas": min(3, len(self.nodes)),
            "nodes": [node.place() | {"replica": node.replica} for node in self.nodes],
            "proxies": [{"name": proxy.name, "host": proxy.address, "port": PEER_PORT}
                        for proxy in self.proxies],
            "namespaces": [{"id": i, "name": name, "kind": kind,
                            "idempotency_retention": self.options["retention"]}
                           for i, (name, kind) in enumerate(NAMESPACES.items(), 1)]})

    async def start(self):
        for machine in self.machines:
            machine.start()
        await self.wait_ready()
        for node in self.nodes if self.options["witnesses"] else ():
            node.watch_promises()

    async def wait_ready(self):
        """Seconds until everything says it is ready; a problem is noted if that takes too long."""
        begin, limit = time.monotonic(), READY_SECONDS
        waiting = self.machines
        while waiting:
            if time.monotonic() - begin > limit:
                for machine in waiting:
                    self.problems.append(f"{machine.name} is not ready {limit} s after "
                                         f"everything was healed\n{machine.log_tail()}")
                break
            for machine in waiting:
                if CLOCK_WAS_AHEAD in (await machine.ask("/readyz"))[1].decode():
                    limit = READY_SECONDS + 2 * VOTE_WAIT_SECONDS
            waiting = [m for m in waiting if m.wanted and not await m.ready()]
            if waiting:
                await asyncio.sleep(0.05)
        return time.monotonic() - begin

    async def supervise(self):
        """Restarts what ended by itself, and says so."""
        while True:
            # All are judged before the pause, during which their disks may be emptied.
            ended = [(m, m.process) for m in self.machines if m.wanted and not m.alive()]
            for machine, process in ended:
                status = process.returncode
                if machine.is_full() and status > 0:
                    self.notes.append(f"{machine.name} ended with {status}, its disk was full")
                else:
                    self.problems.append(f"{machine.name} ended by itself with {status}\n"
                                         f"{machine.log_tail()}")
            await asyncio.sleep(0.5 if ended else 0.1)
            for machine, process in ended:
                if machine.wanted and machine.process is process:
                    machine.start()

    def apply_cuts(self):
        """Gives every machine the packet filter that the faults under way ask for."""
        lost = {}
        for pairs in self.cut.values():
            for pair, share in pairs.items():
                lost[pair] = max(share, lost.get(pair, 0))
        for machine in self.machines:
            lines = []
            for (source, target), share in sorted(lost.items(), key=str):
                if target == machine.name:
                    chance = "" if share >= 1 else f"numgen random mod 1000 < {int(share * 1000)} "
                    lines.append(f"ip saddr {self.address(source)} {chance}counter drop")
            rules = "table inet chaos\ndelete table inet chaos\n"
            if lines:
                rules += "\n".join(("table inet chaos {", "chain input {",
                                    "type filter hook input priority 0;", *lines, "}", "}", ""))
            if rules != machine.rules:
                command(*machine.inside("nft", "-f", "-"), text=rules)
                machine.rules = rules

    def address(self, name):
        if name == "driver":
            return DRIVER
        return next(m.address for m in self.hosts if m.name == name)

    def heal(self):
        """Takes every fault back, whatever it was."""
        self.cut.clear()
        self.apply_cuts()
        for proxy in self.proxies:
            for node in range(self.options["nodes"]):
                for direction in (0, 1):
                    proxy.slow(node, direction)
        for machine in self.machines:
            if machine in self.nodes and machine.lost:
                continue
            if machine in self.nodes:
                machine.empty()
            machine.set_clock(0)
            if machine.paused:
                machine.resume()
            if not machine.wanted:
                machine.start()

    def stop(self):
        """SIGTERM to everything; whoever does not end with 0 is a problem."""
        if self.options["witnesses"]:
            self.notes += [host.hear_witness() for host in self.hosts
                           if host not in self.proxies and host.witness]
        standing = [machine for machine in self.proxies + self.nodes if machine.wanted]
        for machine in standing:
            machine.ask_to_stop()
        for machine in standing:
            self.end(machine)
        for host in self.hosts:
            for line in host.bad_lines():
                self.problems.append(f"{host.name} wrote: {line}")

    def end(self, machine):
        """SIGTERM; if it does not end with 0 that is a problem."""
        machine.ask_to_stop()
        try:
            status = machine.process.wait(STOP_SECONDS)
        except subprocess.TimeoutExpired:
            status = "nothing: it did not stop"
            machine.kill()
        if status != 0:
            self.problems.append(f"{machine.name} answered SIGTERM with {status}\n"
                                 f"{machine.log_tail()}")


def faketime_library():
    for path in pathlib.Path("/usr/lib").glob("*-linux-gnu/faketime/libfaketimeMT.so.1"):
        return path
    raise Unavailable("libfaketimeMT.so.1 is missing (package faketime)")
