#!/usr/bin/env python3
"""Records what clients of real servers see under faults, and has CHECK (check.go) judge it."""
import argparse
import collections
import json
import os
import pathlib
import random
import socket
import subprocess
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "nemesis"))
import nemesis  # noqa: E402
from nemesis import faults, people, srv  # noqa: E402
import wkproto  # noqa: E402

CHANNELS, GROUP, PAGE = ["room%d" % i for i in range(6)], 2, 5
WRITERS, READERS, SWAPPERS, RECORDS = 6, 9, 9, 4
OK, ENOTFOUND, ECONFLICT, ENOLEADER = 0, -20, -23, -35
ANSWER_S, WRITE_S, PROGRESS_S, PAUSE_S = 1, 15, 90, 0.05
FAULTS = "kill cut_off freeze mute kill_all deaf stop bridge kill_majority flapping".split()


class Client(threading.Thread):
    """One operation after the other.  `turn` says which node it asks."""

    def __init__(self, index, nodes, seed):
        super().__init__(daemon=True)
        self.index, self.turn, self.uid, self.nodes = index, index, "u%d" % index, nodes
        self.rng, self.history = random.Random("%d %d" % (seed, index)), []
        self.ending, self.connection = threading.Event(), None

    def node(self):
        nodes = list(self.nodes)
        return nodes[self.turn % len(nodes)]

    def run(self):
        while not self.ending.wait(self.rng.random() * 2 * PAUSE_S):
            self.operate(self.rng.choice(CHANNELS))

    def record(self, channel, call, answered, **what):
        self.history.append({"client": self.index, "channel": channel, "call": call,
                             "return": time.monotonic_ns() if answered else 0, **what})


class Reader(Client):
    def operate(self, channel, limit=PAGE, wait=ANSWER_S):
        call = time.monotonic_ns()
        answer = people.ask(self.node(), "/channel/messagesync", {
            "login_uid": self.uid, "enforce": False, "channel_id": channel, "channel_type": GROUP, "limit": limit}, wait)
        if answer is not None:
            self.record(channel, call, True, limit=limit,
                        read=[{"seq": m["message_seq"], "no": m["client_msg_no"]} for m in answer["messages"]])
        return answer is not None


class Writer(Client):
    def operate(self, channel):
        number = "%s-%d" % (self.uid, len(self.history))
        self.send(channel, number)
        if self.rng.random() < 0.05:
            self.move()
            self.send(channel, number)

    def move(self):
        if self.connection:
            self.connection.close()
        self.connection, self.turn = None, self.turn + 1

    def attempt(self, channel, number):
        """The sequence number, or 0."""
        try:
            if not self.connection:
                self.connection = wkproto.Client(self.node().tcp, self.uid)
                if not self.connection.wait("CONNACK", ANSWER_S, reasonCode=1):
                    return 0
            ack = self.connection.say(channel, GROUP, number, ANSWER_S, number=number)
        except OSError:
            return 0
        return ack["messageSeq"] if ack and ack["reasonCode"] == 1 else 0

    def send(self, channel, number):
        call = time.monotonic_ns()
        while not (seq := self.attempt(channel, number)) and not self.ending.wait(PAUSE_S):
            self.move()
        self.record(channel, call, seq, send={"seq": seq, "no": number})


class Swapper(Client):
    """Reads a record and then writes it, always through the same node."""

    def __init__(self, index, nodes, seed, partitions):
        super().__init__(index, nodes, seed)
        self.partitions, self.writes = partitions, 0

    def call(self, op, partition, value="", expect=("", 0)):
        """The value and version that the record has afterwards, or None."""
        reads, call = op in ("get", "scan"), time.monotonic_ns()
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as connection:
            connection.settimeout(ANSWER_S if reads else WRITE_S)
            try:
                connection.connect(str(self.node().root / "records.sock"))
                connection.send(("%s %s %d %s" % (op, partition, expect[1], value or "-")).encode())
            except OSError:
                return None
            try:
                code, version, found = connection.recv(200).decode().split(" ")
                code, version, value = int(code), int(version), found if reads else value
            except (OSError, ValueError):
                code, version = None, 0
        answered = code in (OK, ENOTFOUND if reads else ECONFLICT)
        if answered or not (reads or code == ENOLEADER):
            self.record(partition, call, answered, record={"op": op, "expect": expect[0], "value": value,
                                                           "version": version, "conflict": code == ECONFLICT})
        return (value, version) if code in (OK, ENOTFOUND) else None

    def operate(self, _):
        partition = self.rng.choice(self.partitions[-RECORDS:])
        seen = self.call(self.rng.choice(("get", "scan")), partition)
        if seen and self.rng.random() < 0.7:
            time.sleep(self.rng.random() * 2 * PAUSE_S)       # other writers and faults come in between
            op = self.rng.choice(["swap"] * 7 + ["put", "delete", "delete_if"])
            self.writes += 1
            self.call(op, partition, "" if "delete" in op else "%s-%d" % (self.uid, self.writes), seen)


def add_records(partitions):
    """Each unanswered write can double the checker's work, so each fault gets new records."""
    partitions.extend(["record%d" % (len(partitions) + i) for i in range(RECORDS)])


def until(what, holds):
    srv.wait_for(holds, PROGRESS_S, what)


def progress(clients):
    goals = {c: len(c.history) + 10 for c in clients}
    until("every client is served", lambda: all(len(c.history) >= n for c, n in goals.items()))


def play(field, opt):
    """The history."""
    field.cluster.start()
    clients = [(Writer if i < WRITERS else Reader)(i, field.nodes, opt.seed) for i in range(WRITERS + READERS)]
    for channel in CHANNELS:
        group = {"channel_id": channel, "channel_type": GROUP, "subscribers": [c.uid for c in clients]}
        until("a group is made", lambda: people.ask(field.nodes[0], "/channel", group))
    partitions = []
    add_records(partitions)
    swappers = [Swapper(len(clients) + i, field.nodes, opt.seed, partitions) for i in range(SWAPPERS)]
    clients = swappers + clients
    for client in clients:
        client.start()
    progress(clients)
    for i in range(opt.rounds):
        name = opt.faults[i % len(opt.faults)]
        add_records(partitions)
        progress(swappers)
        for _ in faults.FAULTS[name](field):
            time.sleep(field.rng.choice((2, 5, 8)))
        field.cluster.wait()
        progress(clients)
        print("%-13s %d operations so far" % (name, sum(len(c.history) for c in clients)), flush=True)
    for client in clients:
        client.ending.set()
        client.join()
    for reader in clients[-len(field.nodes):]:
        for channel in CHANNELS:
            until("the last read", lambda: reader.operate(channel, 1000, PROGRESS_S))
    for swapper in swappers[:len(field.nodes)]:
        for partition in partitions:
            until("the last get", lambda: swapper.call("get", partition))
    return [op for c in clients for op in c.history]


def judge(check, name, history):
    path = check.parent / name
    path.write_text("".join(json.dumps(op) + "\n" for op in history))
    return subprocess.run([check, path], stdout=subprocess.PIPE, text=True, check=False)


def with_stale_read(history):
    """One channel, whose first read is answered once more after everything else."""
    own = [op for op in history if op["channel"] == CHANNELS[0]]
    first = min((op for op in own if "read" in op), key=lambda op: op["return"])
    return own + [{**first, "call": time.monotonic_ns(), "return": time.monotonic_ns()}]


def with_second_winner(history):
    """One record, on which a successful swap succeeds once more after everything else."""
    won = next(op for op in history if outcome_of_swap(op) == "won" and op["record"]["expect"])
    again = {**won, "call": time.monotonic_ns(), "return": time.monotonic_ns(),
             "record": {**won["record"], "value": "planted", "version": 2**63}}
    return [op for op in history if op["channel"] == won["channel"]] + [again]


def outcome_of_swap(op):
    if op.get("record", {}).get("op") != "swap":
        return None
    return "unknown" if not op["return"] else "conflict" if op["record"]["conflict"] else "won"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=len(FAULTS))
    parser.add_argument("--seed", type=int, default=int.from_bytes(os.urandom(3), "big"))
    parser.add_argument("--nodes", type=int, default=3, choices=(3, 5))
    parser.add_argument("--replicas", type=int, default=3, choices=(3, 5))
    parser.add_argument("check", type=pathlib.Path, metavar="CHECK")
    parser.add_argument("faults", nargs="*", default=FAULTS, metavar="FAULT", help="taken in turn")
    opt = parser.parse_args()
    srv.PROGRAM = str(opt.check.resolve().parent / "server")
    print("SEED=%d" % opt.seed, flush=True)
    nemesis.OPTIONS["cluster"]["slotReplicaCount"] = opt.replicas
    field, verdict = nemesis.Field(opt.seed, opt.nodes), None
    try:
        history = play(field, opt)
        verdict = judge(opt.check, "history.jsonl", history)
    finally:
        if not verdict or verdict.returncode:
            field.keep()
        field.cluster.close()
        field.network.close()
    if "Illegal" not in judge(opt.check, "planted.jsonl", with_stale_read(history)).stdout:
        sys.exit("a planted stale read was accepted")
    if "Illegal" not in judge(opt.check, "planted.jsonl", with_second_winner(history)).stdout:
        sys.exit("a planted second winner of a compare-and-swap was accepted")
    swaps = collections.Counter(map(outcome_of_swap, history))
    print("compare-and-swap: %(won)d won, %(conflict)d conflicts, %(unknown)d with unknown outcome" % swaps)
    if not swaps["conflict"]:
        sys.exit("no compare-and-swap had a competitor")
    print(verdict.stdout, end="")
    return verdict.returncode


if __name__ == "__main__":
    sys.exit(main())
