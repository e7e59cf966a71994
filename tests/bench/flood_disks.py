"""The disks of `run --flood`: the machine's own, or one of a stated speed for each server."""
import contextlib
import dataclasses
import os
import pathlib
import shutil
import subprocess
import tempfile
import typing

from systems import BIN

MEMORY = "/dev/shm"
VOLUME_BYTES = 4 << 30
CGROUPS = pathlib.Path("/sys/fs/cgroup")


@dataclasses.dataclass(frozen=True)
class Disk:
    folder: pathlib.Path
    environment: dict[str, str]  # The server that uses it needs these variables.


def call(*command: object) -> str:
    return subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, text=True,
                          check=True).stdout.strip()


class Disks(contextlib.ExitStack):
    """Makes disks, which last until the end of the `with` block. `kind` is "shared", "simulated"
    or "ext4". Only a simulated disk has `sync_ms`."""

    def __init__(self, kind: str, mb_per_s: int, sync_ms: int) -> None:
        super().__init__()
        self.kind, self.mb_per_s, self.sync_ms = kind, mb_per_s, sync_ms
        self.cgroup: pathlib.Path | None = None

    def make(self) -> Disk:
        top = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(
            prefix="disk-", dir=None if self.kind == "shared" else MEMORY)))
        folder, environment = top / "files", {}
        folder.mkdir()
        if self.kind == "ext4":
            self.mount_throttled_volume(top / "image", folder)
        elif self.kind == "simulated":
            # PostgreSQL's user may be unable to read the build's folder.
            environment = {"LD_PRELOAD": str(shutil.copy(BIN / "test-disk.so", top)),
                           "TEST_DISK": str(folder / "disk"),
                           "TEST_DISK_MB_PER_S": str(self.mb_per_s),
                           "TEST_DISK_SYNC_US": str(self.sync_ms * 1000)}
        top.chmod(0o755)
        return Disk(folder, environment)

    def mount_throttled_volume(self, image: pathlib.Path, folder: pathlib.Path) -> None:
        with open(image, "wb") as file:
            file.truncate(VOLUME_BYTES)
        call("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image)
        device = call("losetup", "--find", "--show", image)
        self.callback(call, "losetup", "--detach", device)
        call("mount", device, folder)
        self.callback(call, "umount", folder)
        number = os.stat(device).st_rdev
        self.cgroup = self.cgroup or self.enter_context(own_cgroup())
        name, rate = f"{os.major(number)}:{os.minor(number)}", self.mb_per_s * 10 ** 6
        if self.cgroup.parent == CGROUPS:
            (self.cgroup / "io.max").write_text(f"{name} wbps={rate}")
        else:
            (self.cgroup / "blkio.throttle.write_bps_device").write_text(f"{name} {rate}")


@contextlib.contextmanager
def own_cgroup() -> typing.Iterator[pathlib.Path]:
    """This process, and those that it starts, are in a cgroup of their own in this block."""
    is_first_version = (CGROUPS / "blkio").is_dir()
    top = CGROUPS / "blkio" if is_first_version else CGROUPS
    before = next(path for _, controllers, path in (
        line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
        if controllers == ("blkio" if is_first_version else ""))
    own = top / f"quorate-bench-{os.getpid()}"
    own.mkdir()
    try:
        (own / "cgroup.procs").write_text(str(os.getpid()))
        yield own
    finally:
        (top / before.lstrip("/") / "cgroup.procs").write_text(str(os.getpid()))
        own.rmdir()
