"""What each optional feature adds to the cost of a message.

50 clients send direct messages of JSON text at a fixed rate, each to 10 of 50 offline users with a push
registration. Each feature runs alone on new servers. The run without any is made first and last: the
difference between the two shows the noise. The receivers of the webhooks are not counted.
"""

import argparse
import asyncio
import contextlib
import json
import pathlib
import signal
import sys
import tempfile
import time
from collections.abc import Mapping

from app_cluster import SEARCH, payload, post_all, registration
from counts import Counts
from device import Device, Times
from paired import Figures
from programs import SERVER, Api, Failed, Node, Program, Wkim, srv

from receiver import Endpoint  # programs.py has put test/api on the path

USERS, CHATS = 50, 10
WARM_UP_S = 2
# Small log segments keep the writing of the spare one out of the measurement.
COMMON = {"clientApi.addr": "", "tokenAuthOn": "true", "storage.segmentSize": "8MiB"}
FEATURES = {
    "wss": {"wssConfig.certFile": "{certificate}", "wssConfig.keyFile": "{key}"},
    "retention": {"retention.on": "true", "retention.maxAge": "720h"},
    "feed": {"feed.on": "true"},
    "search": {"search.on": "true"},
    "msg.notify": {"webhook.httpAddr": "{url}", "webhook.focusEvents": "msg.notify"},
    "msg.offline": {"webhook.httpAddr": "{url}", "webhook.focusEvents": "msg.offline"},
    "msg.before_send": {"webhook.before_send.enabled": "true", "webhook.before_send.http_addr": "{url}",
                        "webhook.before_send.timeout": "10s"},
    "msg.push": {"push.httpAddr": "{url}"},
    "msg.push+badge": {"push.httpAddr": "{url}", "push.badge": "true"},
}


async def send(devices: list[Device], turns: int, rate: float) -> int:
    """Returns the number of messages."""
    began = time.monotonic()

    async def one(i: int, device: Device) -> None:
        for turn in range(turns):
            await asyncio.sleep(began + (turn * USERS + i) / rate - time.monotonic())
            await device.send({"channel_id": f"away{(i + turn % CHATS) % USERS}", "channel_type": 1}, payload())

    await asyncio.wait_for(asyncio.gather(*(one(*item) for item in enumerate(devices))), turns * USERS / rate + 60)
    return turns * USERS


async def load(server: Wkim, args: argparse.Namespace) -> tuple[Figures, int]:
    """The figures, and the number of messages with those of the warm-up."""
    devices = [Device(f"user{i}", "secret", Times()) for i in range(USERS)]
    post_all(server.nodes[0], "/user/token", ({"uid": device.uid, "token": "secret"} for device in devices))
    post_all(server.nodes[0], "/push/register", (registration(f"away{i}") for i in range(USERS)))
    try:
        for i, device in enumerate(devices):
            await device.connect(server.nodes[i % len(server.nodes)])
        first = await send(devices, max(CHATS, round(WARM_UP_S * args.rate / USERS)), args.rate)
        counts, cpu = Counts(server.nodes), server.cpu_s()
        sent = await send(devices, max(1, round(args.seconds * args.rate / USERS)), args.rate)
        return {"us_each": 1e6 * (server.cpu_s() - cpu) / sent, **counts.per(sent)}, first + sent
    finally:
        for device in devices:
            device.disconnect()


def measure(name: str, args: argparse.Namespace) -> Figures:
    events: list[int] = []  # the messages in each request

    def respond(_path: str, _headers: object, body: bytes) -> tuple[int, Mapping[str, str], bytes]:
        events.append(len(json.loads(body)) if name == "msg.notify" else 1)
        return 200, {}, b'{"allow":true}'

    with tempfile.TemporaryDirectory(prefix="wkim-perf-") as folder, contextlib.closing(Endpoint(respond)) as endpoint:
        certificate, key = srv.certificate(pathlib.Path(folder)) if name == "wss" else ("", "")
        settings = {option: value.format(url=endpoint.url, certificate=certificate, key=key)
                    for option, value in FEATURES.get(name, {}).items()}
        try:
            server = Wkim(pathlib.Path(folder), "nodes", args.nodes, args.program, Node, COMMON | settings)
            if name == "feed":  # a slot records changes from its first read on
                slots = Api(server.http).post("/feed/read", {"cursors": []})["slot_count"]
                Api(server.http).post("/feed/read", {"cursors": [{"slot": i, "cursor": ""} for i in range(slots)]})
            figures, sent = asyncio.run(load(server, args))
            if name.startswith("msg."):
                srv.wait_for(lambda: sum(events) >= sent, what=f"{name} for every message")
            if name == "search" and not Api(server.http).post(SEARCH, {"uid": "away0", "from_uid": "user0"})["total"]:
                raise Failed("no message was indexed")
            server.check()
            return figures
        finally:
            for program in Program.started:
                program.stop(signal.SIGKILL)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("features", nargs="*", metavar="FEATURE", help=f"of {', '.join(FEATURES)}; all by default")
    parser.add_argument("--program", type=pathlib.Path, default=SERVER)
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--rate", type=float, default=500, help="messages per second")
    parser.add_argument("--seconds", type=float, default=4, help="of each measurement, after its warm-up")
    args = parser.parse_args()
    if unknown := set(args.features) - set(FEATURES):
        parser.error(f"unknown features: {', '.join(sorted(unknown))}")
    if min(args.nodes, args.rate, args.seconds) <= 0:
        parser.error("--nodes, --rate and --seconds must be positive")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    bare = measure("none", args)
    print(f"{'':16}", *(f"{key:>15}" for key in bare))
    print(f"{'none':16}", *(f"{value:15.1f}" for value in bare.values()), flush=True)
    for name in (*(args.features or FEATURES), "none again"):
        print(f"{name:16}", *(f"{value - bare[key]:+15.1f}" for key, value in measure(name, args).items()), flush=True)


if __name__ == "__main__":
    try:
        main()
    except Failed as error:
        sys.exit(f"FAILED {error}")
