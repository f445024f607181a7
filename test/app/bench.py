"""Pages of 30 messages a second: the client port against the API port of the same node, in alternating rounds."""
import json
import pathlib
import re
import statistics
import subprocess
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "api"))
import client_api
import server as srv
from access import text
from updates import ROOM, User

ROUNDS, SECONDS = 3, 2


class Servers(srv.Running, unittest.TestCase):
    pass


def rate(server, port, headers, **more):
    script = server.root / "post.lua"
    script.write_text(f'wrk.method = "POST"; wrk.body = [[{json.dumps({**ROOM, "login_uid": "ann", "enforce": False, "limit": 30, **more})}]]')
    output = subprocess.check_output(["wrk", "-t1", "-c32", f"-d{SECONDS}", "-s", script, *(f"-H{h}" for h in headers),
                                      f"http://127.0.0.1:{server.ports[port]}/channel/messagesync"], text=True)
    assert "Non-2xx" not in output, output
    return float(re.search(r"Requests/sec:\s+(\S+)", output)[1])


def main(server):
    ann = User(server, "ann")
    ann.ok("/channel", subscribers=["ann"])
    for i in range(100):
        ann.send(text(f"message {i} " + "x" * 60))
    user = ["X-WK-Uid: ann", "X-WK-Device-Flag: 1"]
    loads = {"API port": ("http", ["token: manager"], {}), "API port, enforce": ("http", ["token: manager"], {"enforce": True}),
             "client port, stored token": ("client", [*user, "Authorization: Bearer " + client_api.Caller(server, "ann").token], {}),
             "client port, HS256": ("client", [*user, "Authorization: Bearer " + client_api.sign(sub="ann")], {})}
    rounds = [{name: rate(server, port, headers, **more) for name, (port, headers, more) in loads.items()}
              for _ in range(ROUNDS)]
    for name in loads:
        print(f"{name:26} {statistics.median(r[name] for r in rounds):8.0f}/s "
              f"{statistics.median(r[name] / r['API port'] for r in rounds):.2f}")


if __name__ == "__main__":
    srv.SHARDS = 0
    servers = Servers()
    try:
        main(client_api.serve(servers, {"search": {"on": False}, "clientApi": {"requestsPerSecond": 1_000_000}}))
    finally:
        servers.doCleanups()
