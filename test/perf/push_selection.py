"""The time to select the devices of a group in which every member is offline and has one. usage: [MEMBERS]"""
import http.client
import json
import pathlib
import queue
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "api"))
import server as srv
from pushed import say
from receiver import Endpoint
from updates import User

ROUNDS, THREADS = 11, 32


def register(server, uids):
    api = http.client.HTTPConnection("127.0.0.1", server.ports["http"])
    for uid in uids:
        api.request("POST", "/push/register", json.dumps({"uid": uid, "device_id": "phone", "provider": "apns",
                                                          "token": uid.encode().hex().zfill(64)}))
        assert json.load(api.getresponse()) == {"status": 200}
    api.close()


def measure(sender, arrivals, members):
    """Milliseconds until the first request, which follows the whole selection, and until the last."""
    began, times, seen = time.monotonic(), [], 0
    say(sender)
    while seen < members:
        at, count = arrivals.get(timeout=60)
        times.append((at - began) * 1000)
        seen += count
    assert seen == members
    return times[0], times[-1]


def main(members):
    arrivals, uids = queue.Queue(), [f"user{i}" for i in range(members)]

    def receive(_path, _headers, body):
        arrivals.put((time.monotonic(), body.count(b'"device_id"')))
        return 200, {}, b""

    server = srv.Server({"push": {"httpAddr": Endpoint(receive).url}, "cluster": {"slotCount": 64}})
    try:
        server.start()
        sender = User(server, "sender")
        sender.ok("/channel", subscribers=["sender", *uids])
        with ThreadPoolExecutor(THREADS) as pool:
            list(pool.map(lambda i: register(server, uids[i::THREADS]), range(THREADS)))
        server.stop()  # afterwards the rows come from table files, not from memtables
        server.start()
        rounds = [measure(sender, arrivals, members) for _ in range(ROUNDS)]
    finally:
        server.close()
    for i, name in enumerate(["selected", "all posted"]):
        ms = [times[i] for times in rounds]
        print(f"{members} devices {name}: median {statistics.median(ms):.0f} ms, {min(ms):.0f} to {max(ms):.0f} ms")


if __name__ == "__main__":
    srv.SHARDS = 0
    main(int(sys.argv[1]) if sys.argv[1:] else 10000)
