#!/usr/bin/env python3
"""Thousands of strangers on each port beside two pairs that chat: do the pairs notice, and what do the
strangers cost?

usage: python3 test/flood/flood.py [--short] [--strangers N] [--only TEXT] [PORT...]

PORT: tcp ws wss http manager cluster.  --only: phases whose name has this text, for instance "silent" or "at once".

--short: all kinds of strangers of a port at once, a minute in all; else each kind alone as well.
Ends with "N passed, N failed"; a phase passes when the server survives, the pairs lose nothing, and the
memory stays within its budget and comes back.  The delay of the pairs is only reported.
"""
import argparse
import json
import os
import pathlib
import ssl
import subprocess
import sys
import tempfile
import time

from pair import Pair, UPGRADE, srv, wkproto, ws_frame

sys.path.insert(0, str(srv.ROOT / "test" / "cluster"))
import nodeproto  # noqa: E402

MIB = 1 << 20
TARGET_P99_S = 0.100
MEMORY_MAX = 96 * MIB               # limits.loginMemory, and half as much for what the allocator keeps
MEMORY_LEFT = 24 * MIB              # of the growth, some seconds later
CALM_S, FLOOD_S, BACK_S = 4, 8, 20
SWITCH_S = 0.0005                   # between the threads of the pairs: Python's 5 ms would be measured as well
STRANGERS = pathlib.Path(srv.ROOT / "build" / "test" / "flood" / "strangers")

UNFINISHED = bytes([0x10, 0xe0, 0xd4, 0x03]) + bytes(58000)     # a CONNECT of 60,000 bytes
DEEP = b'{"method":"connect","id":"1","params":{"uid":' + b'{"a":[' * 14 + b'"' + b"x" * 60000 + b'"' + \
    b"]}" * 14 + b"}}"
MANY = b'{"method":"connect","id":"1","params":{"a":[' + b"{}," * 1000 + b'"' + b"x" * 57000 + b'"]}}'
OPTIONS = {"tokenAuthOn": True, "customerService": {"visitorsOn": True}, "cluster": {"joinToken": "secret"}}
JSON_LOGIN = b'{"method":"connect","id":"1","params":{"uid":"v%d___vstr"}}'
EACH_ITS_OWN = b'{"method":"connect","id":"1","params":{"uid":"v?????___vstr"}}'    # strangers.c numbers them
OLD_LOGIN = wkproto.connect_frame("o?????___vstr", version=3)
LARGE = b'{"method":"recvack","params":{"messageId":"1","messageSeq":1,"x":"' + b"x" * 1300000 + b'"}}'
GET = b"GET /health HTTP/1.1\r\nHost: h\r\n\r\n"
METRICS = GET.replace(b"health", b"metrics")
HELLO = nodeproto.frame(nodeproto.HELLO, nodeproto.hello(7))
POST = b"POST /message/send HTTP/1.1\r\nHost: h\r\nContent-Type: application/json\r\nContent-Length: 10000000\r\n\r\n"


def client_hello():
    """What opens TLS: one is enough for any number of handshakes that cost the server a signature each."""
    context, sent = ssl.create_default_context(), ssl.MemoryBIO()
    try:
        context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname="localhost").do_handshake()
    except ssl.SSLWantReadError:
        return sent.read()


def http_kinds():
    return {
        "silent": {},
        "slow": {"drip": b"GET /health HTTP/1.1\r\nX: " + b"x" * 4000, "every": 200},
        "dribbled body": {"opening": POST + b"[" + b"1," * 30000, "drip": b"1," * 2000, "piece": 400, "every": 200},
        "many requests at once": {"drip": GET * 100, "piece": len(GET) * 100, "every": 200, "share": 0.4},
        "coming and going": {"opening": GET, "hold": 500},
    }


# What strangers do, by port: arguments of strangers.c.  share: of the number asked for.
KINDS = {
    "tcp": {
        "silent": {},
        "slow": {"drip": UNFINISHED, "every": 200},
        "half a frame": {"opening": UNFINISHED, "share": 0.3},
        "half a PROXY header": {"opening": b"PROXY TCP4 10.0.0.1 "},
        "coming and going": {"hold": 500},
        "deep JSON": {"opening": DEEP, "share": 0.1},
        "visitors' nonsense": {"opening": JSON_LOGIN % 2, "drip": b"{}" * 30000, "piece": 60000, "every": 10,
                               "share": 0.001},
        "nonsense with CONNECT": {"opening": JSON_LOGIN % 4 + b"{}" * 32000, "hold": 100, "share": 0.001},
        "pings of old visitors": {"opening": OLD_LOGIN + b"\x70" * 2048},
        "JSON of a megabyte": {"opening": JSON_LOGIN % 1, "drip": LARGE, "piece": 65536, "every": 100, "share": 0.001},
    },
    "ws": {
        "silent": {},
        "slow": {"drip": UPGRADE[:-2] + b"X: " + b"x" * 4000, "every": 200},
        "silent when upgraded": {"opening": UPGRADE},
        "half a frame": {"opening": UPGRADE + ws_frame(UNFINISHED), "share": 0.3},
        "coming and going": {"opening": UPGRADE, "hold": 500},
        "deep JSON": {"opening": UPGRADE + ws_frame(DEEP, 1), "share": 0.1},
        "visitors' nonsense": {"opening": UPGRADE + ws_frame(JSON_LOGIN % 2, 1), "drip": ws_frame(b"{}" * 30000, 1),
                               "piece": 60008, "every": 10, "share": 0.001},
        "JSON with a goodbye": {"opening": UPGRADE + ws_frame(MANY[:-1], 1), "drip": ws_frame(b"}", 1) + ws_frame(b"", 8),
                                "piece": 13, "every": 2000, "share": 0.05},
        "empty frames": {"opening": UPGRADE, "drip": ws_frame(b"") * 10000, "piece": 60000, "every": 200, "share": 0.06},
        "visitors' pings": {"opening": UPGRADE + ws_frame(EACH_ITS_OWN, 1), "drip": ws_frame(b"", 9) * 10000,
                            "piece": 60000, "every": 200, "share": 0.06},
        "visitors' tiny frames": {"opening": UPGRADE + ws_frame(wkproto.connect_frame("t?????___vstr")),
                                  "drip": ws_frame(b"\x70") * 1000, "piece": 7000, "every": 1000},
        "visitors' empty frames": {"opening": UPGRADE + ws_frame(EACH_ITS_OWN, 1), "drip": ws_frame(b"") * 10000,
                                   "piece": 60000, "every": 200, "share": 0.06},
    },
    "wss": {
        "silent": {},
        "the same hello again": {"opening": client_hello(), "hold": 200},
    },
    "http": http_kinds(),
    "manager": {**http_kinds(), "metrics": {"drip": METRICS, "piece": len(METRICS), "every": 10, "share": 0.03}},
    "cluster": {
        "silent": {},
        "half a hello": {"opening": HELLO[:-1]},
        "wrong proofs": {"opening": HELLO + nodeproto.frame(nodeproto.PROOF, bytes(40))},
        "coming and going": {"opening": HELLO, "hold": 100},
    },
}


def quantile(sorted_values, at):
    return sorted_values[min(len(sorted_values) - 1, int(len(sorted_values) * at))] if sorted_values else 60.0


class Flood:
    """One kind of stranger, a process each.  They stand for other machines: they get the time of the
    processors that server and pairs leave."""

    def __init__(self, folder, port, count, kind):
        command = [STRANGERS, port, max(4, int(count * kind.get("share", 1))), FLOOD_S]
        for name in ("opening", "drip"):
            if name in kind:
                path = pathlib.Path(tempfile.mkstemp(dir=folder)[1])
                path.write_bytes(kind[name])
                command += ["--" + name, path]
        for name in ("piece", "every", "hold"):
            if name in kind:
                command += ["--" + name, kind[name]]
        self.process = subprocess.Popen([str(c) for c in command], stdout=subprocess.PIPE, text=True)
        os.sched_setscheduler(self.process.pid, os.SCHED_IDLE, os.sched_param(0))

    def end(self):
        return json.loads(self.process.communicate()[0])


def delays(pairs, since):
    """(p50, p99) of the pair that fares worse."""
    found = [p.since(since) for p in pairs]
    return max(quantile(f, 0.5) for f in found), max(quantile(f, 0.99) for f in found)


def memory_back(server, limit):
    """Seconds until the resident memory is below the limit again; None: not in time."""
    began = time.monotonic()
    while time.monotonic() - began < BACK_S:
        if server.memory() <= limit:
            return time.monotonic() - began
        time.sleep(0.25)
    return None


def phase(server, pairs, port, name, kinds, count, folder):
    """Prints one line; whether the goals are met."""
    began = time.monotonic()
    time.sleep(CALM_S)
    calm, before = delays(pairs, began), server.memory()
    began, peak = time.monotonic(), before
    floods = [Flood(folder, server.ports[port], count / len(kinds), kind) for kind in kinds]
    while any(f.process.poll() is None for f in floods):
        peak = max(peak, server.memory())
        time.sleep(0.1)
    open_at_once = sum(f.end()["peak"] for f in floods)
    flood = delays(pairs, began)
    back = memory_back(server, before + MEMORY_LEFT)
    problems = [p.failed or p.name + ": a message is lost" for p in pairs if not p.still_chats()]
    if server.process.poll() is not None:
        problems.append("the server has ended")
    if peak - before > MEMORY_MAX:
        problems.append("memory")
    if back is None:
        problems.append("memory does not come back")
    print("%-8s%-22s%6d%8.1f%7.1f%9.1f%7.1f%8d%6d%6d%6s  %s" % (
        port, name, open_at_once, calm[0] * 1e3, calm[1] * 1e3, flood[0] * 1e3, flood[1] * 1e3,
        before / MIB, peak / MIB, server.memory() / MIB, "-" if back is None else "%.0fs" % back,
        ", ".join(problems) or ("ok" if flood[1] < TARGET_P99_S else "ok, p99 above the target")), flush=True)
    return not problems


def main():
    args = argparse.ArgumentParser()
    args.add_argument("--short", action="store_true")
    args.add_argument("--strangers", type=int, default=8000)
    args.add_argument("--only", default="", metavar="TEXT")
    args.add_argument("ports", nargs="*", default=[], metavar="PORT")
    args = args.parse_args()
    bad = set(args.ports) - set(KINDS)
    if bad:
        sys.exit("flood: no such port: %s (there are %s)" % (", ".join(bad), ", ".join(KINDS)))
    print("%-8s%-22s%6s%8s%7s%9s%7s%8s%6s%6s%6s" % (
        "port", "strangers", "open", "calm50", "99 ms", "flood50", "99 ms", "MiB", "peak", "after", "back"))
    results = []
    sys.setswitchinterval(SWITCH_S)
    with tempfile.TemporaryDirectory(prefix="wkim-flood-") as folder:
        certificate = srv.certificate(pathlib.Path(folder))
        for port in args.ports or KINDS:
            server = srv.Server(OPTIONS, wss=certificate).start()
            try:
                pairs = [Pair("tcp", server), Pair("ws", server, ws=True)]
                kinds = KINDS[port]
                phases = [] if args.short else [(name, [kind]) for name, kind in kinds.items()]
                for name, chosen in phases + [("all of these at once", list(kinds.values()))]:
                    if args.only in name:
                        results.append(phase(server, pairs, port, name, chosen, args.strangers, folder))
                for p in pairs:
                    p.end()
            finally:
                server.close()
    print("%d passed, %d failed" % (results.count(True), results.count(False)))
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
