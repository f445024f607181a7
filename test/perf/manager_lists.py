#!/usr/bin/env python3
"""Times the first page of each manager list on one node.

usage: python3 test/perf/manager_lists.py [CONNECTIONS]     (a multiple of 100; default 10000)

Each connection comes with 10 users, a group of them, and 100 messages: 50 to the group and 10 to each of 5 users.
"""
import contextlib
import os
import pathlib
import resource
import socket
import statistics
import struct
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "api"))
import server as srv
import wkproto
from manager import ACCOUNTS, Manager

BATCH, ROUNDS, TARGET_MS = 100, 3, 1000


def create(server, numbers):
    groups = [{"channel_id": f"group-{n}", "channel_type": 2, "subscribers": [f"user-{n}-{i}" for i in range(10)]}
              for n in numbers]
    users = [{"uid": uid, "token": "token"} for group in groups for uid in group["subscribers"]]
    for path, body in (("/user/token/batch", {"users": users}), ("/channel/batch", {"channels": groups})):
        status, answer = server.post(path, body)
        assert status == 200 and not answer["data"]["failed"], answer


def send_frame(n, i):
    channel, kind = (f"group-{n}", 2) if i < 50 else (f"user-{n}-{1 + i % 5}", 1)
    payload = f'{{"type":1,"content":"text {n}-{i}. {os.urandom(32).hex()}"}}'.encode()
    return wkproto.frame(wkproto.SEND, 0, struct.pack(">BI", 0, i + 1) + wkproto.text(f"no-{n}-{i}") +
                         wkproto.text(channel) + struct.pack(">BI", kind, 0) + wkproto.text("") + payload)


def expect_success(sock, count):
    splitter = wkproto.Splitter()
    while count:
        data = sock.recv(65536)
        assert data, "the server closed a connection"
        for frame in splitter.feed(data):
            assert frame["reasonCode"] == 1, frame
            count -= 1


def populate(server, connections, stack):
    for first in range(0, connections, BATCH):
        numbers = range(first, first + BATCH)
        create(server, numbers)
        sockets = {n: stack.enter_context(socket.create_connection(server.tcp, timeout=60)) for n in numbers}
        for n, sock in sockets.items():
            sock.sendall(wkproto.connect_frame(f"user-{n}-0", token="token"))
        for n, sock in sockets.items():
            expect_success(sock, 1)
            sock.sendall(b"".join(send_frame(n, i) for i in range(100)))
        for sock in sockets.values():
            expect_success(sock, 100)


def lists(admin):
    group = {"channel_id": "group-7", "channel_type": 2}
    old_id = admin.get("messages", **group)["items"][0]["message_id"]
    return [("connections", {}), ("connections", {"sort": "inMsgDesc"}), ("connections", {"uid": "user-7-0"}),
            ("users", {}), ("users", {"q": "user-7-"}), ("user/conversations", {"uid": "user-7-0"}),
            ("channels", {}), ("channels", {"q": "group-7"}), ("channel/members", group),
            ("messages", {}), ("messages", group), ("messages", {"from_uid": "user-7-0"}),
            ("messages", {"message_id": old_id}), ("messages", {"client_msg_no": "no-7-7"}),
            ("messages", {"text": "text 7-7."}), ("search", {"q": "user-7-0"}), ("/connz", {}),
            *((f"/cluster/{name}", {}) for name in ("users", "devices", "conversations", "channels", "messages",
                                                    "nodes/1001/channels"))]


def cpu_ms(server):
    fields = pathlib.Path(f"/proc/{server.process.pid}/stat").read_text().split()
    return (int(fields[13]) + int(fields[14])) * 1000 / os.sysconf("SC_CLK_TCK")


def report(server, admin):
    for path, query in lists(admin):
        times, cpu_before = [], cpu_ms(server)
        for _ in range(ROUNDS):
            start = time.monotonic()
            page = admin.get(path, **query)
            times.append((time.monotonic() - start) * 1000)
        rows = sum(len(value) for value in page.values() if isinstance(value, list))
        assert rows, (path, query, page)
        median = statistics.median(times)
        print(f"{' '.join([path, *query]):42} {rows:3} rows  first {times[0]:5.0f} ms  median {median:5.0f} ms",
              f" server CPU {(cpu_ms(server) - cpu_before) / ROUNDS:4.0f} ms",
              "ABOVE TARGET" if median > TARGET_MS else "")


def main():
    connections = int(sys.argv[1]) if len(sys.argv) > 1 else 10000
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(contextlib.closing(srv.Server({**ACCOUNTS, "connIdleTime": "1h"}))).start()
        populate(server, connections, stack)
        admin = Manager([server], "admin")
        assert admin.get("connections")["total"] == connections
        print(f"{connections * 100} messages, {connections * 10} users, {connections} connections")
        report(server, admin)
        print(f"{os.cpu_count()} cores, load average {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    srv.SHARDS = 0
    main()
