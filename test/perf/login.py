"""Counts the instructions of a login under callgrind, beside a program from before devices had their own sign-ins.

A login is a connection over TCP from its accept to its close, without the key exchange, which would hide the rest.  `shared`
and `jwt` use the same tokens in both programs.  In the `-full` rows, the user has the most devices and revocations that are
allowed.  The other program knows no devices, so its user has a shared token or a JWT there.  Background work only adds
instructions, so each function's least of several counts is taken.  That also leaves out
a device's first login of a day, which writes its time.
"""

import argparse
import collections
import pathlib
import socket
import sys
import tempfile
import uuid

from delivery import COMMON, CountedNode, running
from programs import SERVER, Api, Failed

import wkproto  # programs.py has put test/api on the path
from signed import new_jwt
from test_jwt import SECRET

TARGET, COUNTS = 1.05, 12
OF_FLAG_MAX, FLAGS, REVOCATIONS_MAX = 64, 3, 128


def fill(api: Api) -> str:
    """Returns the last device, which has the token "own"."""
    for flag in range(FLAGS):
        users = [{"uid": "full", "token": "own", "device_flag": flag, "device_id": str(uuid.uuid4())} for _ in range(OF_FLAG_MAX)]
        api.post("/user/token/batch", {"users": users})
    for _ in range(REVOCATIONS_MAX):
        api.post("/user/device_quit", {"uid": "full", "device_id": str(uuid.uuid4())})
    return str(users[-1]["device_id"])


def by_function(dump: pathlib.Path) -> collections.Counter[str]:
    """The instructions of each function itself.  A dump names a function once, and then gives only its number."""
    names: dict[str, str] = {}
    costs: collections.Counter[str] = collections.Counter()
    function, is_of_callee = "", False
    for line in dump.read_text().splitlines():
        if line.startswith(("fn=", "cfn=")):
            number, _, name = line.partition("=")[2].partition(" ")
            name = names.setdefault(number, name)
            function = name if line.startswith("fn=") else function
        elif line[:1] in tuple("0123456789+-*") and not is_of_callee:
            costs[function] += int([*line.split(), "0"][1])
        is_of_callee = line.startswith("calls=")
    return costs


def instructions(program: pathlib.Path, has_devices: bool, logins: int, settings: dict[str, str]) -> dict[str, float]:
    counts: list[int] = []
    found = {}
    with running(program, CountedNode, 1, False, {**COMMON, "tokenAuthOn": "true", "limits.shards": "1", **settings}) as (server, _):
        node, api = server.nodes[0], Api(server.http)
        host, port = node.address.split(":")
        device = fill(api) if has_devices else str(uuid.uuid4())
        for uid in "plain", "single", "full":
            api.post("/user/token", {"uid": uid, "token": "shared", "device_flag": 2})
        if has_devices:
            api.post("/user/token", {"uid": "single", "token": "own", "device_flag": 2, "device_id": device})
        signed = str(uuid.uuid4())
        rows = {"shared": ("plain", device, "shared"),
                "own": ("single", device, "own" if has_devices else "shared"),
                "jwt": ("plain", device, new_jwt(sub="plain")),
                "shared-full": ("full", "another", "shared"),
                "own-full": ("full", device, "own" if has_devices else "shared"),
                "jwt-full": ("full", signed, new_jwt(sub="full", device_id=signed))}
        for name, (uid, device_id, token) in rows.items():
            for _ in range(COUNTS):
                with node.counting(counts):
                    for _ in range(logins):
                        client = wkproto.login((host, int(port)), uid, flag=2, device=device_id, token=token)
                        client.sock.shutdown(socket.SHUT_WR)
                        client.closed.wait(60)  # The next login must not replace this one.
                        client.close()
            dumps = [by_function(pathlib.Path(f"{node.folder}.counts.{len(counts) - back}")) for back in range(COUNTS)]
            if dumps[0].total() != counts[-1]:
                raise Failed("the functions of a dump do not add up to its total")
            found[name] = sum(min(dump[function] for dump in dumps) for function in dumps[0]) / logins
    return found


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("before", type=pathlib.Path, help="the other wkim-server")
    parser.add_argument("--logins", type=int, default=10, help="in each count")
    arguments = parser.parse_args()
    with tempfile.NamedTemporaryFile("w") as key:
        key.write(SECRET)
        key.flush()
        settings = {"clientJwt.keys": f"k:HS256:{key.name}"}
        before = instructions(arguments.before, False, arguments.logins, settings)
        now = instructions(SERVER, True, arguments.logins, settings)
    for name, count in now.items():
        print(f"{name:12} {before[name]:9.0f} -> {count:9.0f} instructions: {count / before[name]:.3f} (at most {TARGET})")
    return any(count > TARGET * before[name] for name, count in now.items())


if __name__ == "__main__":
    sys.exit(main())
