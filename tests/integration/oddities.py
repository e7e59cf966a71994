"""Odd machines for one run of the command. preloaded.py calls these in the command's process."""
import ctypes
import errno
import os
import pathlib
import stat
import time

CAPABILITIES_V3 = 0x20080522


def refuse(number):
    raise OSError(number, os.strerror(number))


def refuse_sync(number, is_refused):
    def sync(file):
        return refuse(number) if is_refused(os.fstat(file).st_mode) else real(file)
    real, os.fsync = os.fsync, sync


def shift_clock(seconds):
    real = time.time
    time.time = lambda: real() + seconds


def be_a_share():
    """It has no links and no modes, and cannot sync a directory."""
    os.symlink = os.fchmod = lambda *_: refuse(errno.EPERM)
    refuse_sync(errno.EINVAL, stat.S_ISDIR)


def limit_disk(folder, count):
    """The disk has room for this many backups in the folder."""
    refuse_sync(errno.ENOSPC, lambda mode: stat.S_ISREG(mode) and
                len(list(pathlib.Path(folder).glob("2*"))) > count)


def be_no_root():
    """Without its capabilities, root is bound by the modes of files like any other user."""
    header, nothing = (ctypes.c_uint32 * 2)(CAPABILITIES_V3, 0), (ctypes.c_uint32 * 6)()
    assert ctypes.CDLL(None).capset(header, nothing) == 0
