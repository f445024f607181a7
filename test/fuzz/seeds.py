#!/usr/bin/env python3
"""First inputs and words of the fuzz targets that need some, made from what the repository has.

usage: test/fuzz/seeds.py TARGET FOLDER      inputs go into FOLDER, words into FOLDER.dict
"""
import gzip
import hashlib
import json
import pathlib
import random
import re
import struct
import sys
import urllib.parse
import zlib

ROOT = pathlib.Path(__file__).resolve().parents[2]


def routes():
    """(side, method, path) in the order of the table, which is the first byte of an input."""
    text = (ROOT / "lib" / "http" / "routes.def").read_text(encoding="utf-8")
    text = re.sub(r'^#include "(.+)"$', lambda m: (ROOT / "lib" / m[1]).read_text(encoding="utf-8"), text, flags=re.M)
    return re.findall(r'^WK_ROUTE\((\w+), "(\w+)", "([^"]+)"', text, re.M)


def http_body():
    """The recorded calls: u16 route, query up to a line end, body."""
    table, inputs = routes(), []
    for name in ("http-v2.jsonl", "http-v2-auth.jsonl"):
        for line in (ROOT / "test" / "vectors" / name).read_text(encoding="utf-8").splitlines():
            call = json.loads(line).get("request", {})
            path, _, query = call.get("path", "").partition("?")
            body = json.dumps(call["body"]).encode() if "body" in call else b""
            for i, (_, method, pattern) in enumerate(table):
                names = re.fullmatch(re.sub(r":\w+", "([^/]+)", pattern).replace("*", "(.*)"), path)
                if names and method in (call.get("method"), "ANY"):
                    front = "&".join([*names.groups(), urllib.parse.unquote(query)])
                    inputs.append(i.to_bytes(2, "big") + front.encode() + b"\n" + body)
    words = set()
    for source in (ROOT / "lib" / "http").rglob("*.c"):
        text = source.read_text(encoding="utf-8")
        words |= {'"%s":' % w for w in re.findall(r"WK_FIELD\([^,]+,\s*(\w+)", text)}
        words |= set(re.findall(r'wk_req_query\w*\(r, "(\w+)"\)', text))
    return inputs, words | {"null", "true", "1e9", "-1", "[]", "{}", "9223372036854775807", "@", "____cmd"}


def jwt():
    claims = '{"exp":1900000000,"iat":1600000000,"iss":"wukongim","username":"admin"}'
    head = '{"alg":"HS256","typ":"JWT"}'
    texts = [("\1", "ops:o:[slot:rw,plugin:*]", "ops", "o", head, claims),
             ("\0", "a:b:*", "admin", "pwd", "e30.e30.e30")]
    return [(t[0] + "\0".join(t[1:])).encode() for t in texts], {"exp", "username", "HS256", "[*:r]", "\\x00"}


def config_file():
    keys = re.findall(r'^X\("([^"]+)"', (ROOT / "lib" / "config" / "config.def").read_text(encoding="utf-8"), re.M)
    inputs = [b"\0" + (ROOT / "server" / "wk.yaml").read_bytes(),
              b"\0{\"webhook\": {\"focusEvents\": [\"msg.offline\"]}, \"auth\": {\"users\": [\"a:b:*\"]}}",
              b"\1WK_ADDR=tcp://0.0.0.0:1\0WK_AUTH_USERS=a:b:*,c:d:[*:r]\0WK_MODE=release\0",
              b"\2--set\0addr=tcp://0.0.0.0:1\0-d\0--mode=test\0check-config\0--timeout\0005s\0"]
    words = set(keys) | {part + ":" for k in keys for part in k.split(".")}
    return inputs, words | {"WK_" + k.upper().replace(".", "_") + "=" for k in keys}


def grpc():
    """An answer with Success in its frames, behind the byte that starts a call; and as one message."""
    def frame(kind, flags, body, stream=1):
        return len(body).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + body
    kind = b"\x00\x0ccontent-type\x10application/grpc"
    status = b"\x00\x0bgrpc-status\x010"
    message = b"\0\0\0\0\x02\x08\x01"
    whole = frame(1, 4, b"\x88" + kind) + frame(0, 0, message) + frame(1, 5, status)
    pieces = [whole, frame(1, 5, b"\x88" + kind + b"\x00\x0bgrpc-status\x0214\x00\x0cgrpc-message\x03why"),
              frame(7, 0, bytes(8) + b"bye", 0), frame(3, 0, b"\0\0\0\x07"), frame(6, 0, bytes(8), 0)]
    inputs = [b"\1\0" + bytes([(len(p) + 3) // 4]) + p for p in pieces] + [b"\0" + message]
    return inputs, {"grpc-status", "grpc-message", "application/grpc"}


def ws():
    request = (b"GET / HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
               b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n")
    mask = b"\x05\x06\x07\x08"
    frames = [bytes([0x82, 0x80 | n]) + mask + b"x" * n for n in (0, 1, 125)]
    frames += [b"\x82\xfe\x01\x00" + mask + b"x" * 256, b"\x82\xff\0\0\0\0\0\0\x01\x00" + mask + b"x" * 256,
               b"\x01\x81" + mask + b"x", b"\x89\x82" + mask + b"xy", b"\x80\x81" + mask + b"x"]
    return [request + b"".join(frames) + b"\x89\x00", *frames], {
        "GET ", "OPTIONS ", r"\x0d\x0a\x0d\x0a", "Sec-WebSocket-Protocol: ", "X-Forwarded-For: "}


def apply():
    """Choices of the generator of commands, enough for some dozen each."""
    return [b"\1" + random.Random(i).randbytes(1500) for i in range(16)], {"____cmd", "g0", "u1", "n1"}


def peer():
    """A hello and frames, as the harness packs them, to either side before and after the opening."""
    hello = b"WKLK" + bytes([0, 2, 0, 2, 0, 3]) + bytes(80) + b"\1" + bytes(16) + b"\0\2ab\0\0"
    frames = [(0, 1, hello), (0, 2, bytes(40)), (0, 4, bytes(8)), (0, 5, bytes(8)), (0, 3, b"\2"), (5, 99, b"x" * 100),
              (9, 99, b"y" * 155), (2, 99, b"")]
    packed = [bytes([how, kind, len(body)]) + body for how, kind, body in frames]
    return [bytes([mode, 20]) + b"".join(packed[i:]) for mode in range(4) for i in range(len(packed))], ()


def members():
    """A founded document of two nodes with a slot, and commands on one."""
    def field(tag, *parts):
        body = b"".join(parts)
        return bytes([tag, len(body)]) + body
    nodes = [field(1, bytes([i])) + field(3, bytes([i]) * 16) + field(5, b"\1") for i in (1, 2, 3)]
    slot = field(1, b"\1") + field(2, b"\0\1\0\2") + field(3, b"\1")
    document = (b"\1" + field(1, b"\1" * 16) + field(2, b"\1") + field(6, b"\4") +
                b"".join(field(8, n, field(4, b"\2")) for n in nodes) + field(9, slot, field(5, b"\1"), field(6, b"\1\2")))
    commands = [b"\2" + field(12, nodes[2]), b"\3" + field(9, b"\3"), b"\4" + field(9, b"\2"),
                b"\6" + field(2, b"\4") + field(9, b"\2"), b"\7" + field(8, b"\1") + field(13, slot),
                b"\x0b" + field(5, b"\5")]
    told = b"\1\1" + bytes(8) + b"\0\2\0\1\0\2"
    return [document, told, b"".join(len(c).to_bytes(2, "big") + c for c in commands)], {r"\x01\x01\x01"}


def foreign():
    """Small tables, whose index and meta blocks stand behind the data; an edit of a manifest, a batch."""
    def block(*entries, key=b"\1\1\1\0key" + b"\1" + bytes(7)):
        body = b"".join(bytes([0, len(key), len(v)]) + key + v for v in entries)
        return body + bytes(4) + b"\1\0\0\0" if entries else bytes(4)
    data = block(b"value", b"other")
    index = block(b"\0" + bytes([len(data)]))
    at = len(data) + 5
    meta = block(bytes([at & 127 | 128 if at > 127 else at]) + b"\4", key=b"rocksdb.range_del2")
    # The footer names the second block as the meta index and the third as the index.
    table = data + meta + index
    cuts = len(data).to_bytes(2, "little") + len(data + meta).to_bytes(2, "little")
    edit = b"\1\x1aleveldb.BytewiseComparator\2\5\3\6\4\7\x64\0\4\x20" + b"\x09a1234567\0\x09b1234567\0\1\2"
    batch = bytes([9] * 8) + b"\2\0\0\0" + b"\1\3key\5value" + b"\x0f\1a\1b"
    return [b"\0" + cuts + table, b"\xc8" + edit, b"\xe4" + batch], {"rocksdb.properties", "rocksdb.range_del2"}


def bundle():
    """A recorded line of each kind, every kind with every member, a log (plain and compressed), a manifest."""
    recorded = (ROOT / "test/vectors/import-v2/single.expected.jsonl").read_bytes().splitlines()
    lines = list({json.loads(line)["t"]: line for line in recorded if len(line) < 1000}.values())
    source = (ROOT / "lib/bundle/item.c").read_text()
    values = {"TEXT": "a", "BASE64": "AQI=", "BOOL": True, "ID": "-7", "LIST": "deny", "JSON": [0.1], "U64": "9"}
    members = {name: values.get(form, 1)
               for name, form in re.findall(r'^ +(?:FIELD|OPTIONAL)\("?(\w+)"?, [^,]+, (\w+)', source, re.M)}
    kinds = re.findall(r'"(\w+)"', re.search(r"names\[WK_ITEM_KINDS\] = {(.*?)}", source, re.S)[1])
    lines += [json.dumps({"t": kind, **members}).encode() for kind in kinds]
    log = b'{"t":"log","last_seq":2}\n{"t":"message","seq":1,"topic_b64":"/w=="}\n{"t":"new"}\n'
    user = b'{"t":"user"}\n'
    manifest = {"format": "wkim-bundle", "version": 1, "scope": "delta",
                "files": [{"path": "r", "rows": 1, "bytes": len(user), "sha256": hashlib.sha256(user).hexdigest()}]}
    return ([b"L" + line for line in lines] + [b"\3" + log, b"\3" + gzip.compress(log, mtime=0),
                                               b"\0" + json.dumps(manifest).encode()],
            {*members, *kinds, "_b64", "18446744073709551615"})


def http_head():
    return ([b"GET http://h/a?b=c#d HTTP/1.0\r\nConnection: x, keep-alive\r\n\r\n", b"OPTIONS * HTTP/1.1\nHost: h\n\n",
             b"POST /a HTTP/1.1\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n{}",
             b"POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2;x=y\r\n{}\r\n0\r\nA: b\r\n\r\n"],
            {"Content-Length: 1\r\n", "Transfer-Encoding: chunked\r\n", "Host: h\r\n", "close", "\r\n"})


def plugin_wire():
    """The recorded frames, and requests with field number 0 in an overlong tag, outside and inside a header."""
    frames = map(json.loads, (ROOT / "test/vectors/plugin-wire.jsonl").read_text(encoding="utf-8").splitlines())
    requests = [bytes(10) + struct.pack("<I", len(body)) + body for body in (b"\x80\0\1", b"\x0a\3\x80\0\1")]
    return ([bytes.fromhex(frame["hex"]) for frame in frames if "hex" in frame]
            + [b"WUKONG\3" + struct.pack(">I", len(request)) + request for request in requests], {"WUKONG"})


def ws_inflate():
    """Stored, fixed and dynamic blocks, as binary and as text; and a message just within the limit."""
    blocks = [zlib.compress(data, level)[2:-4] for level in (0, 9)
              for data in ("é你".encode() * 9, str(list(range(200))).encode())]
    return ([first + block * 2 + b"\0" for first in (b"\0", b"\x21") for block in blocks]
            + [b"\xfe" + zlib.compress(bytes(1 << 20))[2:-4]], {"\\x00\\x00\\xFF\\xFF", "\\x03\\x00"})


def mirror_json():
    page = {"changes": [{"id": "7", "seq": 12, "payload": "AQI=", "uid": 'é"\\\0😀', "x": [[], {}, None, -1.5e30]}], "more": True}
    return ([json.dumps(page).encode(), json.dumps(page, ensure_ascii=False, indent=1).encode()],
            {"true", "false", "null", "\\x5Cud800", "==", "18446744073709551615"})


def session():
    """Logged-in sessions of version 5 that ask for the offer, send a request and ask for its next piece."""
    events = [(b"message_updates.enable", b'{"enabled":true,"requests":true}'), (b"request", b"GET /room/info?a=b\ntoken\n"),
              (b"request", b"POST /profiles deflate\ntoken\n{}"), (b"request.more", b"")]
    bodies = [b"\0\1i" + struct.pack(">H", len(kind)) + kind + bytes(8) + data for kind, data in events]
    frames = b"".join(bytes([0xC0, len(body)]) + body for body in bodies)
    return [bytes([5 << 5 | options, 255]) + frames for options in (4, 12)], set()


MAKERS = {"fuzz_session": session, "fuzz_bundle": bundle, "fuzz_http_head": http_head, "fuzz_plugin_wire": plugin_wire,
          "fuzz_ws_inflate": ws_inflate, "fuzz_mirror_json": mirror_json,
          "fuzz_foreign": foreign, "fuzz_members": members, "fuzz_apply": apply, "fuzz_peer": peer, "fuzz_ws": ws, "fuzz_grpc": grpc,
          "fuzz_http_body": http_body, "fuzz_jwt": jwt, "fuzz_config_file": config_file}


def quoted(word):
    """A line of a dictionary; \\xNN stays as it is."""
    return '"%s"' % "".join(c if c.isascii() and c.isprintable() and c != '"' else "\\x%02X" % b
                            for c in word for b in c.encode()[:1])


def main():
    target, folder = sys.argv[1], pathlib.Path(sys.argv[2])
    inputs, words = MAKERS.get(target, lambda: ((), ()))()
    for one in inputs:
        (folder / hashlib.sha1(one).hexdigest()[:16]).write_bytes(one)
    folder.with_suffix(".dict").write_text("".join(quoted(w) + "\n" for w in sorted(words)))


if __name__ == "__main__":
    main()
