"""The plugin's side of the protocol, independent of the server's codec and its .proto file."""
import collections
import contextlib
import itertools
import socket
import struct

CONNECT, CONNACK, REQUEST, RESPONSE, HEARTBEAT, MESSAGE = range(1, 7)
PERSIST_AFTER, RECEIVE = 2, 3
# key: the path of a request, the status of a response or the type of a message
Frame = collections.namedtuple("Frame", "kind id key body")


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def pack(*fields):
    """A protobuf message with the fields 1, 2, ...; a list is a repeated field."""
    out = b""
    for number, values in enumerate(fields, 1):
        for value in values if isinstance(values, list) else [values]:
            if isinstance(value, int):
                out += varint(number << 3) + varint(value % 2**64)
            elif value is not None:
                raw = value.encode() if isinstance(value, str) else value
                out += varint(number << 3 | 2) + varint(len(raw)) + raw
    return out


def fields(data):
    """The (number, value) pairs of a protobuf message."""
    stream = iter(data)

    def number(first):
        return first if first < 128 else first & 127 | number(next(stream)) << 7

    for first in stream:
        tag, value = number(first), number(next(stream))
        yield tag >> 3, bytes(itertools.islice(stream, value)) if tag & 7 else value


def unpack(data):
    return dict(fields(data))


def repeated(data, number=1):
    return [value for key, value in fields(data) if key == number]


def frame(kind, body):
    return b"WUKONG" + struct.pack(">BI", kind, len(body)) + body


def sized(form, data):
    return struct.pack(form, len(data)) + data


def decode(raw):
    kind, body = raw[6], raw[11:]
    if kind == HEARTBEAT:
        return Frame(kind, 0, None, b"")
    if kind == REQUEST:
        at = 10 + struct.unpack_from("<H", body, 8)[0]
        key = body[10:at].decode()
    else:
        at, key = {CONNACK: 9, RESPONSE: 17, MESSAGE: 20}[kind], body[8]
    assert body[at:] == sized("<I", body[at + 4:])
    return Frame(kind, struct.unpack_from("<Q", body)[0], key, body[at + 4:])


class Plugin:
    """A blocking connection.  Frames that nobody has asked for yet wait in `inbox`."""

    def __init__(self, path, timeout=20):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(timeout)
        self.socket.connect(str(path))
        self.file, self.inbox, self.ids = self.socket.makefile("rb"), [], itertools.count(2)
        self.write = self.socket.sendall

    def close(self):
        self.file.close()
        self.socket.close()

    def read(self):
        with contextlib.suppress(ConnectionResetError):
            raw = self.file.read(7)
            if raw and raw[6] != HEARTBEAT:
                raw += self.file.read(4)
                raw += self.file.read(struct.unpack(">I", raw[7:])[0])
            if raw:
                return decode(raw)
        raise EOFError

    def next(self, **wanted):
        for index in itertools.count():
            if index == len(self.inbox):
                self.inbox.append(self.read())
            if all(getattr(self.inbox[index], name) == value for name, value in wanted.items()):
                return self.inbox.pop(index)

    def call(self, path, body=b""):
        """(status, body) of the response."""
        number = next(self.ids)
        self.write(frame(REQUEST, struct.pack("<Q", number) + sized("<H", path.encode()) + sized("<I", body)))
        return self.next(kind=RESPONSE, id=number)[2:]

    def ok(self, path, *values):
        status, body = self.call(path, pack(*values))
        assert status == 0, body
        return body

    def respond(self, request, body=b"", status=0):
        self.write(frame(RESPONSE, struct.pack("<QBq", request.id, status, 0) + sized("<I", body)))

    def start(self, no, methods, priority=0, sync=False):
        self.write(frame(CONNECT, struct.pack("<Q", 1) + sized("<H", no.encode()) + bytes(6)))
        self.next(kind=CONNACK, id=1, key=0)
        template = pack([pack("word", "string", "Word"), pack("limit", "number", "Limit"),
                         pack("api_key", "secret", "Key")])
        return unpack(self.ok("/plugin/start", no, no + ".wkp", list(methods), "1.0", priority, sync, sync, template))
