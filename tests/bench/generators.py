"""What makes the load and says how it went. Each result has at least `per_second`, `refused`
(answers other than those expected) and `broken` (connections and time-outs)."""
import json
import os
import subprocess

from systems import BIN, HERE


def run_tool(command, environment=None):
    run = subprocess.run([str(word) for word in command], capture_output=True, text=True,
                         check=False, env={**os.environ, **(environment or {})})
    if run.returncode != 0:
        raise RuntimeError(f"{command[0]} failed: {run.stdout[-2000:]}{run.stderr[-2000:]}")
    return run.stdout


def with_rate(result):
    return {**result, "per_second": result["requests"] * 1e6 / result["us"]}


def wrk(port, requests, seconds, connections):
    """A closed loop: each connection sends as soon as it has its answer. What wrk calls an error
    is any status from 400 on."""
    output = run_tool(["wrk", "-t1", f"-c{connections}", f"-d{seconds}s", "--timeout", "10s", "-s",
                       HERE / "requests.lua", f"http://127.0.0.1:{port}", "--", requests],
                      {"QUORATE_BENCH_LUA": str(HERE)})
    line = next(text for text in output.splitlines() if text.startswith("RESULT "))
    return with_rate(json.loads(line[len("RESULT "):]))


def load(port, requests, seconds, connections, *options):
    """Our own generator (load.c): it can keep a fixed rate, and check what answers say."""
    return with_rate(json.loads(run_tool(
        [BIN / "quorate-bench-load", "--port", port, "--requests", requests, "--seconds", seconds,
         "--connections", connections, *options])))


def ycsb(system, workload, *options):
    """Our generator for all systems, which checks every answer (ycsb/)."""
    ports = [word for port in system.addresses() for word in ("--port", port)]
    return with_rate(json.loads(run_tool(
        [BIN / "quorate-bench-ycsb", "--system", system.dialect, *ports, "--workload", workload,
         *options])))


def percentile(ordered, share):
    """The value that `share` of an ordered list is at or below, by rank."""
    return ordered[min(len(ordered) - 1, int(share * len(ordered)))]
