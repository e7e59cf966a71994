"""Runs deploy/quorate in a fork of a process that has imported its modules. That takes a fifth of
the processor time of a new interpreter, which counts where a test runs it hundreds of times."""
import concurrent.futures
import functools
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

COMMAND = pathlib.Path(__file__).resolve().parents[2] / "deploy" / "quorate"
_lock = threading.Lock()


@functools.cache
def _start_server() -> tuple[socket.socket, object]:
    """The server ends when this process does, and with it the socket."""
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with theirs:
        return ours, subprocess.Popen([sys.executable, "-B", __file__], stdin=theirs.fileno())


class Run:
    """It has what tests use of subprocess.Popen."""

    def __init__(self, words: list[str], folder: pathlib.Path, environment: dict[str, str]) -> None:
        pipes = [os.pipe() for _ in ("output", "errors", "status")]
        with _lock:
            server = _start_server()[0]
            socket.send_fds(server, [json.dumps([words, str(folder), environment]).encode()],
                            [writer for _, writer in pipes])
            self._process = socket.recv_fds(server, 1, 1)[1][0]
        pool = concurrent.futures.ThreadPoolExecutor(len(pipes))
        self._texts = [pool.submit(self._read, *pipe) for pipe in pipes]
        pool.shutdown(wait=False)

    @staticmethod
    def _read(reader: int, writer: int) -> str:
        os.close(writer)
        with open(reader, encoding="utf-8") as file:
            return file.read()

    def kill(self) -> None:
        signal.pidfd_send_signal(self._process, signal.SIGKILL)

    def communicate(self) -> tuple[str, str]:
        output, errors, status = (text.result() for text in self._texts)
        self.returncode = int(status or -signal.SIGKILL)
        return output, errors

    def __del__(self) -> None:
        os.close(self._process)


def _serve() -> None:
    sys.path[0] = str(COMMAND.parent / "operator")
    for path in (COMMAND.parent / "operator").glob("commands/[!_]*.py"):
        importlib.import_module(f"commands.{path.stem}")
    main, server = runpy.run_path(str(COMMAND))["main"], socket.socket(fileno=os.dup(0))
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    while (request := socket.recv_fds(server, 1 << 20, 3))[0]:
        (sys.argv[1:], folder, environment), pipes = json.loads(request[0]), request[1]
        if os.fork() == 0:
            try:
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                socket.send_fds(server, [b"+"], [os.pidfd_open(os.getpid())])
                os.chdir(folder)
                os.environ.clear()
                os.environ.update(environment)
                os.dup2(pipes[0], 1)
                os.dup2(pipes[1], 2)
                os.write(pipes[2], b"%d" % main())
            finally:
                os._exit(0)
        for pipe in pipes:
            os.close(pipe)


if __name__ == "__main__":
    _serve()
