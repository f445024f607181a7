"""Reports each thread role's share of a node's CPU time, and the ceiling that the share implies.

A role with share s and n threads is saturated when the node uses n / s cores. The lowest such ceiling
bounds what the node can use under that load. Waiting for locks or the disk can only lower it.
Store writers insert in two alternating groups, so only half of them count.
"""

import argparse
import collections
import pathlib
import signal
import tempfile

import loads
from paired import Figures, Run
from programs import SERVER, Api, Wkim, read, stop_all

ROLES = {  # by the start of the thread's name
    "wk-shard": "shards",
    "wk-stream": "WebSocket and TLS",
    "wk-handshake": "TLS handshakes",
    "wk-accept": "accept",
    "wk-keys": "login keys",
    "wk-http": "HTTP",
    "wk-log": "log writer",
    "wk-store": "store writers",
    "wk-read": "storage readers",
    "rocksdb:high": "flush",
    "wk-compact": "compaction",
    "rocksdb:low": "compaction",
}
LOADS = {  # a side of loads.SIDES, and the arguments of wkload
    "window16": ("build", "pairs --pairs 20 --window 16"),
    "pairs2000": ("build", "pairs --pairs 2000 --window 1"),
    "pairs2000-ws": ("ws", "pairs --pairs 2000 --window 1"),
    "logins-wss": ("wss", "connect"),
    "http-send": ("build", ""),
}


def thread_times(pid: int) -> dict[str, tuple[str, int]]:
    """The role and the CPU ticks of each thread."""
    found = {}
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        name, _, rest = read(task / "stat").partition("(")[2].rpartition(")")
        role = next((role for start, role in ROLES.items() if name.startswith(start)), "other")
        found[task.name] = role, sum(map(int, rest.split()[11:13]))
    return found


def apply_load(server: Wkim, name: str, seconds: float) -> Figures:
    side, arguments = LOADS[name]
    if not arguments:
        loads.create_groups(Api(server.http))
        return loads.wrk(server, "send.lua", seconds)
    scenario, *options = arguments.split()
    report = server.load(scenario, seconds, *options, listener=loads.SIDES[side].listener)
    rate = report["logins_per_s" if scenario == "connect" else "acks_per_s"]
    return {"per_s": rate, "us_each": 1e6 * report["server_cores"] / rate}


def measure(name: str, run: Run, settings: dict[str, str]) -> None:
    with loads.servers(run, settings=settings) as server:
        loads.warm_up(server)
        before = thread_times(server.nodes[0].pid)
        figures = apply_load(server, name, run.seconds)
        after = thread_times(server.nodes[0].pid)
    ticks: collections.Counter[str] = collections.Counter()
    threads = collections.Counter(role for role, _ in after.values())
    for thread, (role, used) in after.items():
        ticks[role] += used - before.get(thread, (role, 0))[1]
    print(f"\n{name}: {figures['per_s']:,.0f} per second, {figures['us_each']:.1f} µs of CPU each")
    print(f"  {'role':20}{'threads':>8}{'share':>8}{'ceiling in cores':>18}")
    for role, used in ticks.most_common():
        share = used / sum(ticks.values())
        if share >= 0.005:
            parallel = max(1, threads[role] / 2) if role == "store writers" else threads[role]
            ceiling = "-" if role == "other" else f"{parallel / share:.1f}"
            print(f"  {role:20}{threads[role]:8}{share:8.0%}{ceiling:>18}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("loads", nargs="*", metavar="LOAD", help=", ".join(LOADS))
    parser.add_argument("--seconds", type=float, default=10, help="of each load; short runs see no flush")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting of the server")
    args = parser.parse_intermixed_args()
    if unknown := set(args.loads) - LOADS.keys():
        parser.error(f"unknown: {', '.join(sorted(unknown))}; choose from {', '.join(LOADS)}")
    settings = {key: value for key, _, value in (setting.partition("=") for setting in args.set)}
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    for name in args.loads or LOADS:
        with tempfile.TemporaryDirectory(prefix="wkim-perf-") as folder:
            try:
                measure(name, Run(pathlib.Path(folder), args.seconds, LOADS[name][0], SERVER, 1), settings)
            finally:
                stop_all()


if __name__ == "__main__":
    main()
