"""Large groups, and the tail latency of a cluster."""

import dataclasses
import json
import signal
import subprocess

from loads import PAYLOAD_BYTES, servers
from paired import Figures, Row, Run
from programs import LOAD, Failed

DRAIN_S = 5


@dataclasses.dataclass(frozen=True)
class FloodedGroup:
    """One sender at window 4. late_percent is what was acknowledged and had not arrived DRAIN_S after the last SEND."""

    online: int
    nodes: int = 1

    def __call__(self, run: Run) -> Figures:
        path = run.folder / "group.json"
        with servers(run, self.nodes) as server:
            options = (f"fanout --members {self.online} --window 4 --size {PAYLOAD_BYTES} --warmup 1.5 --quiet "
                       f"--duration {max(run.seconds, 4)} --drain {DRAIN_S} --http http://127.0.0.1:{server.http}")
            options += "".join(f" --tcp {node.address} --pid {node.pid}" for node in server.nodes)
            out = subprocess.run([str(LOAD), *options.split(), "--json", str(path)], capture_output=True, text=True,
                                 timeout=run.seconds + 150, check=False)
            server.check()
            while server.nodes:  # an orderly stop could wait for the backlog
                server.nodes.pop().stop(signal.SIGKILL)
        report = json.loads(path.read_text())
        rate = report["deliveries_per_s"]
        # Releases without pacing fall behind and then refuse.
        if not rate or set(report["failures"]) - ({"MISSING_RECV", "REFUSED"} if run.side == "release" else set()):
            raise Failed(out.stdout[-3000:] + out.stderr[-1000:])
        cpu_s = sum(report["server_window_end"][key] - report["server_window_start"][key] for key in ("user_s", "system_s"))
        return {"per_s": rate, "us_each": 1e6 * cpu_s / report["window_s"] / rate, "acks_per_s": report["acks_per_s"],
                "drain_s": report["drain_s"], "late_percent": 100 - 100 * report["received"] / report["expected"]}


def cluster_tail(run: Run) -> Figures:
    """The first seconds of a new cluster, which include writing each log's spare file."""
    with servers(run, 3) as server:
        report = server.load("pairs", max(run.seconds, 5), "--pairs", 20, "--window", 1, "--size", PAYLOAD_BYTES)
    return {"per_s": report["acks_per_s"],
            **{f"ack_{part}_ms": report["send_ack_us"][part] / 1e3 for part in ("p50", "p99", "p999")}}


IN_TIME = {"late_percent": "build 0", "drain_s": f"build under {DRAIN_S} s"}
ROWS = {
    "group10k": Row("deliveries in a group of 10,000 online, one sender at window 4", FloodedGroup(10000),
                    targets={"per_s": ">= 0.9", **IN_TIME}, default=True),
    "group10k-cluster": Row("three nodes, a group of 10,000 online, one sender at window 4", FloodedGroup(10000, 3),
                            targets=IN_TIME),
    "cluster-tail": Row("three new nodes, 20 pairs, window 1", cluster_tail, targets={"ack_p99_ms": "<= 1.1"},
                        default=True),
}
