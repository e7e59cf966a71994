"""What machine this is, and who else used it while something was measured."""
import os
import pathlib
import platform
import re
import resource
import subprocess
import time

from systems import BIN, ROOT

TICKS = os.sysconf("SC_CLK_TCK")
# More than this share of the machine's time used by others: the measurement is marked.
OTHERS_MAX = 0.05


def first_line(*command):
    try:
        run = subprocess.run(command, capture_output=True, text=True, check=False, cwd=ROOT)
    except OSError:
        return "not there"
    return (run.stdout or run.stderr).split("\n")[0].strip()


def rocksdb():
    """Returns the name of the library that the measured nodes load."""
    loaded = subprocess.run(["ldd", BIN / "quorate-node"], capture_output=True, text=True).stdout
    return "".join(re.findall(r"^\s*(librocksdb\S*)", loaded, re.M))


def describe(*programs):
    """Returns the sentence that stands above published tables. `programs` are the peers'."""
    cpu = re.search(r"model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text())
    versions = [f"{os.path.basename(program)} " + re.search(
        r"\d+\.\d+[^\s,]*", first_line(program, "--version"))[0]
        for program in (BIN / "quorate-proxy", *programs)]
    return (f"Measured on {time.strftime('%Y-%m-%d')} with {', '.join(versions)} and {rocksdb()},\n"
            f"on {os.cpu_count()} cores ({cpu[1] if cpu else platform.machine()}).")


def cpu_seconds(pids):
    """Includes the children of these processes that have ended."""
    total = 0
    for pid in pids:
        try:
            fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
        except OSError:
            continue
        total += sum(map(int, fields[11:15]))
    return total / TICKS


def family_cpu_seconds(pid):
    """Includes the process's children, also those that have ended."""
    return cpu_seconds([pid, *children_of(pid)])


def settle(pids, seconds=10):
    """Waits until these processes have done what others have left them with: until they take less
    than a tenth of a core, but no longer than `seconds`."""
    deadline = time.monotonic() + seconds
    before = cpu_seconds(pids)
    while pids and time.monotonic() < deadline:
        time.sleep(0.2)
        now = cpu_seconds(pids)
        if now - before <= 0.02:
            return
        before = now


def children_of(pid):
    return [int(path.parent.name) for path in pathlib.Path("/proc").glob("[0-9]*/stat")
            if has_parent(path, str(pid))]


def kernel_threads():
    """Writing to the disk takes their time, whoever wrote."""
    return children_of(2)


def has_parent(path, parent):
    try:
        return path.read_text().rsplit(")", 1)[1].split()[1] == parent
    except OSError:
        return False


class Watch:
    """Divides the machine's time, from its making to `result`, into that of the system measured,
    of the generator and ourselves, of the kernel's own threads, and of others."""

    def __init__(self, pids):
        self.pids, self.kernel = pids, kernel_threads()
        self.load = os.getloadavg()[0]
        self.start = self.times()

    def times(self):
        fields = pathlib.Path("/proc/stat").read_text().split("\n")[0].split()[1:]
        user, nice, system, _, _, _, _, steal = (int(n) / TICKS for n in fields[:8])
        own = sum(sum(resource.getrusage(who)[:2])
                  for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
        return (time.monotonic(), user + nice + system, cpu_seconds(self.pids), own,
                cpu_seconds(self.kernel), steal)

    def result(self):
        elapsed, busy, system, own, kernel, steal = (
            after - before for after, before in zip(self.times(), self.start))
        available = elapsed * os.cpu_count()
        others = max(0, busy - system - own - kernel) / available
        return {"load_before": round(self.load, 2), "others": round(others, 3),
                "steal": round(steal / available, 3), "kernel_cpu": round(kernel / elapsed, 2),
                "system_cpu": round(system / elapsed, 2),
                "generator_cpu": round(own / elapsed, 2), "loaded": others > OTHERS_MAX}
