"""Runs deploy/quorate in a fork of a process that has imported its modules. That takes a fifth of
the processor time of a new interpreter, which counts where a test runs it hundreds of times."""
from __future__ import annotations

import atexit
import concurrent.futures
import contextlib
import ctypes
import functools
import gc
import importlib
import json
import os
import pathlib
import runpy
import signal
import socket
import subprocess
import sys
import threading
from typing import Any

import oddities

COMMAND = pathlib.Path(__file__).resolve().parents[2] / "deploy" / "quorate"
_libc = ctypes.CDLL(None)  # conda-forge's Python lacks the functions for pidfds.
_lock = threading.Lock()


@functools.cache
def _start_server() -> socket.socket:
    """The server ends with the socket. It is waited for, so that its time counts for the test."""
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with theirs:
        atexit.register(subprocess.Popen([sys.executable, __file__], stdin=theirs.fileno()).wait)
    atexit.register(ours.close)
    return ours


class Run:
    """It has what tests use of subprocess.Popen. `stdin` may also be bytes, which come through a
    pipe. `oddity` has the name of a function of oddities.py, and its arguments."""

    def __init__(self, words: Any, cwd: Any = ".", env: Any = os.environ,
                 stdin: Any = subprocess.DEVNULL, stderr: int = subprocess.PIPE,
                 text: bool = True, oddity: tuple = ()) -> None:
        self.text = text
        pipes = [os.pipe() for _ in ("output", "errors", "status")]
        output, errors, status = (writer for _, writer in pipes)
        pool = concurrent.futures.ThreadPoolExecutor(len(pipes) + 1)
        request = json.dumps([[*map(os.fsdecode, words)], os.path.abspath(cwd), dict(env), oddity])
        with contextlib.ExitStack() as stack, _lock:
            if isinstance(stdin, bytes):
                reader, writer = os.pipe()
                pool.submit(self._write, writer, stdin)
                stdin = stack.enter_context(open(reader, "rb"))
            elif stdin == subprocess.DEVNULL:
                stdin = stack.enter_context(open(os.devnull, "rb"))
            server = _start_server()
            socket.send_fds(server, [request.encode()], [
                stdin if isinstance(stdin, int) else stdin.fileno(), output,
                output if stderr == subprocess.STDOUT else errors, status])
            self._process = socket.recv_fds(server, 1, 1)[1][0]
        self._results = [pool.submit(self._read, *pipe) for pipe in pipes]
        pool.shutdown(wait=False)

    @staticmethod
    def _write(writer: int, data: bytes) -> None:
        with open(writer, "wb") as file:
            file.write(data)

    @staticmethod
    def _read(reader: int, writer: int) -> bytes:
        os.close(writer)
        with open(reader, "rb") as file:
            return file.read()

    def kill(self) -> None:
        _libc.pidfd_send_signal(self._process, signal.SIGKILL, None, 0)  # It may have ended.

    def communicate(self, timeout: float | None = None) -> tuple[Any, Any]:
        try:
            output, errors, status = (result.result(timeout) for result in self._results)
        except concurrent.futures.TimeoutError:
            self.kill()
            raise
        self.returncode = int(status or -signal.SIGKILL)
        return (output.decode(), errors.decode()) if self.text else (output, errors)

    def __del__(self) -> None:
        os.close(self._process)


def run_preloaded(words: Any, timeout: float | None = None,
                  **options: Any) -> "subprocess.CompletedProcess[Any]":
    """Like subprocess.run() with capture_output, and with the options of Run."""
    run = Run(words, **options)
    output, errors = run.communicate(timeout)
    return subprocess.CompletedProcess(words, run.returncode, output, errors)


def _reap(*_: object) -> None:
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


def _serve() -> None:
    sys.path[0] = str(COMMAND.parent / "command")
    for path in COMMAND.parent.glob("command/quorate_command/commands/[!_]*.py"):
        importlib.import_module(f"quorate_command.commands.{path.stem}")
    main, server = runpy.run_path(str(COMMAND))["main"], socket.socket(fileno=os.dup(0))
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    signal.signal(signal.SIGCHLD, _reap)
    gc.freeze()  # A collection in a fork would otherwise touch, and so copy, all that it inherits.
    while (request := socket.recv_fds(server, 1 << 20, 4))[0]:
        (sys.argv[1:], folder, environment, oddity), pipes = json.loads(request[0]), request[1]
        if os.fork() == 0:
            try:
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                socket.send_fds(server, [b"+"], [_libc.pidfd_open(os.getpid(), 0)])
                os.chdir(folder)
                os.environ.clear()
                os.environ.update(environment)
                for number in range(3):
                    os.dup2(pipes[number], number)
                if oddity:
                    getattr(oddities, oddity[0])(*oddity[1:])
                os.write(pipes[3], b"%d" % main())
            finally:
                os._exit(0)
        for pipe in pipes:
            os.close(pipe)
    _reap()


if __name__ == "__main__":
    _serve()
