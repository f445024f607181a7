"""Paired benchmark of the checks before delivery, at window 1.

Each round starts every server anew and loads them in turn, in rotating order:
  baseline   a release, with nothing configured
  control    the same release again, which shows the noise
  plain      this build, with nothing configured
  moderated  this build, with a local endpoint that allows every message
"""

import argparse
import pathlib
import statistics
import sys
import tempfile

from programs import BUILD, PORTS, SERVER, Failed, Node, Program, Wkim, srv, stop_all

MODERATED_TARGET = 0.25


def measure(folder, name, program, settings, args):
    """Messages per second, and the server's CPU microseconds per message."""
    server = Wkim(folder, name, 1, program, lambda root, ports, _, path: Node(root, ports, settings, path))
    report = server.load("pairs", args.seconds, "--pairs", args.pairs, "--window", 1)
    server.stop()
    return report["acks_per_s"], 1e6 * report["server_cores"] / report["acks_per_s"]


def measure_round(number, args):
    (port,) = srv.free_ports(1, PORTS)
    webhook = {"webhook.before_send.enabled": "true", "webhook.before_send.http_addr": f"http://127.0.0.1:{port}"}
    sides = [("baseline", args.baseline, {}), ("control", args.baseline, {}), ("plain", SERVER, {}),
             ("moderated", SERVER, webhook)]
    first = number % len(sides)
    with tempfile.TemporaryDirectory(prefix="wkim-moderation-") as name:
        folder = pathlib.Path(name)
        try:
            Program([BUILD / "test/perf/allow_endpoint", str(port)], folder / "endpoint.log")
            return {side[0]: measure(folder, *side, args) for side in sides[first:] + sides[:first]}
        finally:
            stop_all()


def compare(rounds, side, reference):
    ratios = [r[side][0] / r[reference][0] for r in rounds]
    print(f"{side} / {reference}: {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})")
    return ratios


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("baseline", type=pathlib.Path, help="wkim-server of release 107f96da")
    parser.add_argument("--rounds", type=int, default=8)
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--pairs", type=int, default=20)
    args = parser.parse_args()
    rounds = [measure_round(number, args) for number in range(args.rounds)]
    for side in rounds[0]:
        rate, cpu = (statistics.median(r[side][i] for r in rounds) for i in (0, 1))
        print(f"{side:10} {rate:8.0f} messages/s {cpu:7.1f} µs of server CPU each")
    noise = statistics.mean(abs(ratio - 1) for ratio in compare(rounds, "control", "baseline"))
    unused = statistics.median(compare(rounds, "plain", "baseline"))
    moderated = statistics.median(compare(rounds, "moderated", "plain"))
    print(f"unused, within the noise of {noise:.0%}:", "met" if unused >= 1 - noise else "MISSED")
    print(f"moderated, at least {MODERATED_TARGET} of plain:", "met" if moderated >= MODERATED_TARGET else "MISSED")


if __name__ == "__main__":
    try:
        main()
    except Failed as error:
        sys.exit(f"FAILED {error}")
