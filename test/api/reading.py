"""A request to every route that reads, and data that makes the responses long. For test_read_memory.py and perf/storms.py.

The routes come from the server's tables. A new one fails in `requests` until it is named in World.long, SHORT or WRITES.
"""
import base64
import concurrent.futures
import http.client
import json
import re
import socket
import struct
import typing
import urllib.parse

import server as srv
from fields import taken
from updates import QUERY_WITH_LOGIN_UID

TOKEN = "manager"
PORTS = {"API": "http", "MANAGER": "manager", "CLIENT": "client"}
SEARCH = "/plugins/wk.plugin.search/"
# They read, but no message or list of this world makes them long. The demo's pages are left out with its port.
SHORT = """
/ /channel/info /channel/members /channel/max_message_seq /channel/reads /channel/retention /channel/send_ban /cluster/allslot /cluster/backup
/cluster/channel/status /cluster/channels /cluster/channels/:id/:type/config /cluster/channels/:id/:type/localReplica
/cluster/channels/:id/:type/replicas /cluster/conversations /cluster/devices /cluster/devtools/checkLogConflict /cluster/health
/cluster/info /cluster/logs /cluster/node /cluster/nodes /cluster/nodes/:id/channels /cluster/simpleNodes /cluster/slots
/cluster/slots/:id/config /cluster/slots/:id/localReplica /cluster/slots/:id/replicas /cluster/status /cluster/users /cluster/verify
/connz /conversation/channels /conversations/unread /debug/cluster /debug/config /debug/diagnostics/:what
/debug/diagnostics/trace/:id /docs /docs/ /docs/client.json /docs/health /docs/openapi.json /file/get /file/links /file/list /group/info /group/mutes
/health /healthz /livez /manager/v1/audit /manager/v1/audit/node /manager/v1/backups /manager/v1/channel /manager/v1/channels
/manager/v1/cluster /manager/v1/config /manager/v1/config/node /manager/v1/connections /manager/v1/logs /manager/v1/message/trace
/manager/v1/overview /manager/v1/overview/node /manager/v1/reports /manager/v1/search /manager/v1/series
/manager/v1/series/prometheus /manager/v1/storage/scrub /manager/v1/user /manager/v1/user/erase /manager/v1/users
/manager/v1/webhooks /manager/v1/webhooks/dead /manager/v1/webhooks/dead/:id /message/reactions /message/trace /metrics /metrics/app
/metrics/cluster /metrics/system /migrate/result /plugin/bind /plugins /push/devices /readyz /room/info /route /route/batch /tag /tags
/top/v1/snapshot /user/blocked /user/devices /user/onlinestatus /user/presence /user/send_ban /user/systemuids /varz /varz/setting
/web /web/* /web/status /group/bans /manager/v1/channel/blocks /manager/v1/refusals /manager/v1/refusals/node
/channel/thread/summaries
/device/list /manager/v1/user/devices
""".split()
# Unless the method is GET, these change something, or may. They are never repeated.
WRITES = """
/channel /channel/batch /channel/blacklist_add /channel/blacklist_remove /channel/blacklist_remove_all /channel/blacklist_set
/channel/member_attributes
/channel/delete /channel/info /channel/read /channel/retention /channel/send_ban /channel/subscriber_add /channel/subscriber_remove
/channel/subscriber_remove_all /channel/whitelist_add /channel/whitelist_remove /channel/whitelist_remove_all /channel/whitelist_set
/cluster/* /cluster/backup /cluster/backup/stream /cluster/backup/stream/close /cluster/backup/stream/read /cluster/backup/stream/renew
/cluster/backup/stream/files /device/quit
/cluster/channels/:id/:type/migrate /cluster/channels/:id/:type/start /cluster/channels/:id/:type/stop /cluster/nodes/:id/leave
/cluster/nodes/:id/remove /cluster/nodes/:id/stay /cluster/proceed /cluster/recover /cluster/replicas /cluster/slots/:id/election
/cluster/slots/:id/leader /cluster/slots/:id/migrate /cluster/upgrade /cluster/verify /cluster/verify/merge /conn/kick /conn/remove
/conversations/activate /conversations/clear /conversations/clearUnread /conversations/delete /conversations/read
/conversations/setUnread /conversations/settings /feed/ack /file/delete /file/upload /group/add /group/create /group/disband /group/invite
/group/join /group/leave /group/member /group/preview /group/remove /group/settings /group/unban /manager/login /manager/logout
/manager/v1/backups /manager/v1/backups/verify /manager/v1/channel/flags /manager/v1/channel/members/add /manager/v1/channel/members/remove
/manager/v1/cluster/replicas /manager/v1/cluster/upgrade /manager/v1/connections/kick /manager/v1/message/delete
/manager/v1/message/recall /manager/v1/nodes/:id/drain /manager/v1/nodes/:id/remove /manager/v1/nodes/:id/undrain
/manager/v1/file/delete /manager/v1/file/get /manager/v1/profile/set /manager/v1/reports/dismiss /manager/v1/slots/:id/leader /manager/v1/slots/:id/move /manager/v1/storage/scrub
/manager/v1/user/ban /manager/v1/user/erase /manager/v1/user/kick /manager/v1/user/token/reveal /manager/v1/webhooks/dead/drop
/manager/v1/webhooks/dead/replay /message/cmd/bind /message/cmd/unbind /message/delete /message/event /message/pin /message/reaction
/message/report /message/revoke /message/send /message/sendbatch /message/syncack /message/update /messages/retention /plugin/bind
/plugin/unbind /plugin/uninstall /pluginconfig/:no /plugins/* /profile/set /push/register /push/unregister /room/join /room/leave
/slot/skip /store/delete /store/put /tag/remove /tmpchannel/subscriber_set /user/block /user/device_quit /user/privacy /user/send_ban
/user/systemuids_add /user/systemuids_add_to_cache /user/systemuids_remove /user/systemuids_remove_from_cache /user/token
/user/token/batch /user/unblock /user/update_plugin_no
""".split()
RPC = "/rpc/v1/:function"


def b64(data):
    return base64.b64encode(data).decode()


def group(name):
    return {"channel_id": name, "channel_type": 2}


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def wire(value):
    """A block of lib/remote/README."""
    if isinstance(value, dict):
        data = b"".join(varint(len(name)) + name.encode() + wire(member) for name, member in value.items())
    else:
        data = varint(value) if isinstance(value, int) else value.encode()
    return struct.pack(">I", len(data)) + data


class Request(typing.NamedTuple):
    side: str
    method: str
    path: str
    fields: object      # of the body or the query; bytes are the body itself
    long: bool = True
    headers: dict = {}  # besides the credentials

    def __str__(self):
        return f"{self.side} {self.method} {self.path}"

    def encode(self, uid="ann"):
        """On the client port, as that user."""
        head, target, body, fields = {"token": TOKEN}, self.path, b"", self.fields
        if self.side == "CLIENT":
            head = {"Authorization": "Bearer t", "X-WK-Uid": uid, "X-WK-Device-Flag": 1}
            fields = {name: value for name, value in fields.items() if name not in ("uid", "login_uid")}
        head.update(self.headers)
        if self.method == "GET":
            target += "?" + urllib.parse.urlencode(fields)
        else:
            body = fields if isinstance(fields, bytes) else json.dumps(fields).encode()
            head.update({"Content-Type": "application/json", "Content-Length": len(body)})
        lines = [f"{self.method} {target} HTTP/1.1", "Host: chat", *(f"{name}: {value}" for name, value in head.items())]
        return ("\r\n".join(lines) + "\r\n\r\n").encode() + body


def begin(ports, request, uid="ann", window=0):
    """A socket on which the request has been sent. `window` limits what the kernel receives ahead of the reader."""
    link = socket.socket()
    if window:
        link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, window)
    link.settimeout(120)
    link.connect(("127.0.0.1", ports[PORTS[request.side]]))
    link.sendall(request.encode(uid))
    return link


def finish(link):
    """(status, body). A response that was cut off raises IncompleteRead."""
    with link, http.client.HTTPResponse(link) as response:
        response.begin()
        return response.status, response.read()


class World:
    """Ann and the other `readers` are in `groups` groups, each with `messages` messages of `size` bytes."""

    def __init__(self, ports, readers, groups, messages, size):
        self.ports, self.readers, self.messages = ports, ["ann", *readers], messages
        self.groups = [group(f"g{i}") for i in range(groups)]
        self.text = json.dumps({"type": 1, "content": "zebra " + "long answer " * (size // 12)}).encode()
        self.names = [f"{i:03}" + "n" * 250 for i in range(200)]
        self.post("/user/token/batch", users=[{"uid": uid, "token": "t", "device_flag": 1} for uid in [*self.readers, "bob"]])
        self.feed = self.end_of_feed()
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(self.fill_group, self.groups))
            list(pool.map(self.fill_profile, self.names[:100]))
        self.fill_others()
        found = len(self.groups) * messages
        srv.wait_for(lambda: self.post(SEARCH + "usersearch", uid="ann", payload={"content": "zebra"}, limit=1)["total"] >= found, 120)

    def post(self, path, **body):
        status, answer = finish(begin(self.ports, Request("API", "POST", path, body)))
        assert status == 200, (path, status, answer[:300])
        return json.loads(answer)

    def send(self, channel, payload, **more):
        return self.post("/message/send", **channel, from_uid="bot", payload=b64(payload), wait=1, **more)["data"]

    def end_of_feed(self):
        slots = self.post("/feed/read")["slots"]
        while True:
            cursors = [{"slot": slot["slot"], "cursor": slot["cursor"]} for slot in slots]
            if not any(slot["more"] for slot in slots):
                return cursors
            slots = self.post("/feed/read", cursors=cursors)["slots"]

    def fill_group(self, channel):
        self.post("/channel", **channel, subscribers=[*self.readers, "bot"])
        for i in range(self.messages):
            self.send(channel, self.text, client_msg_no=f"m{i}")

    def fill_profile(self, uid):
        self.post("/profile/set", login_uid=uid, name="n" * 60, extra="a" * 400)

    def fill_others(self):
        self.post("/channel", **group("lists"), subscribers=[*self.names, *self.readers])
        self.post("/channel/whitelist_add", **group("lists"), uids=[*self.names, *self.readers])
        self.post("/channel/blacklist_add", **group("lists"), uids=["x" + name for name in self.names])
        self.post("/channel", **group("short"), subscribers=["bob", "bot"])
        self.send(group("short"), b"hello")
        self.post("/channel", **group("edits"), subscribers=[*self.readers, "bot"])
        self.cursor = self.post("/channel/messageupdates", login_uid="ann", **group("edits"))["next_update_cursor"]
        for i in range(self.messages):
            sent = self.send(group("edits"), b"draft")
            self.post("/message/update", **group("edits"), login_uid="bot", message_id=str(sent["message_id"]),
                      expected_content_epoch="0", expected_version="0", request_id=str(i), payload=b64(self.text))
            self.send(self.groups[0], self.text, header={"sync_once": 1})
            self.post("/store/put", partition="notes", key=str(i), value=b64(self.text[:60000]))
        self.post("/channel", **group("stream"), subscribers=[*self.readers, "bot"])
        self.send(group("stream"), b"{}", client_msg_no="answer", is_stream=1)
        self.post("/message/event", **group("stream"), from_uid="bot", client_msg_no="answer", event_id="1",
                  event_type="stream.close", payload={"snapshot": {"kind": "text", "text": self.text.decode()}})

    def long(self):
        """The fields of a request with a long response, by its path."""
        ann, reader, first, count = {"uid": "ann"}, {"login_uid": "ann"}, self.groups[0], self.messages
        members = {**group("lists"), "limit": 200}
        events = {**group("stream"), "client_msg_no": "answer", "from_uid": "bot"}
        search = {"payload": {"content": "zebra"}, "limit": count}
        return {
            "/channel/messagesync": {**reader, **first, "limit": count},
            "/channel/messagesyncbatch": {**reader, "items": [{**channel, "limit": count} for channel in self.groups]},
            "/channel/messageupdates": {**reader, **group("edits"), "update_cursor": self.cursor, "limit": count},
            "/channel/last_message": first,
            "/messages": {**reader, **first, "message_seqs": list(range(1, count + 1))},
            "/message": {**reader, **first, "client_msg_no": "m0"},
            "/message/byclientmsgno": {**first, "client_msg_no": "m0"},
            "/message/sync": {**ann, "limit": count},
            "/conversation/sync": {**ann, "msg_count": count},
            "/conversation/syncByChannels": {**ann, "msg_count": count, "channels": self.groups},
            "/conversation/syncMessages": {**ann, "msg_count": count, "channels": self.groups},
            "/conversation/list": ann,
            "/conversation/retry": {**ann, "channels": self.groups},
            "/feed/read": {"cursors": self.feed},
            "/store/get": {"partition": "notes", "key": "0"},
            "/store/scan": {"partition": "notes", "limit": count},
            SEARCH + "usersearch": {**ann, **search},
            SEARCH + "search": {"channels": [{"channelId": "g0", "channelType": 2}], **search},
            "/manager/v1/messages": {**first, "limit": count, "reveal": 1},
            "/manager/v1/message/reveal": {**first, "message_seq": 1},
            "/manager/v1/user/conversations": ann,
            "/cluster/messages": {**first, "limit": count},
            **dict.fromkeys(["/message/eventsync", "/cluster/message/eventsync"], events),
            **dict.fromkeys(["/profiles", "/manager/v1/profiles"], {**reader, "uids": self.names[:100]}),
            **dict.fromkeys(["/channel/subscribers", "/channel/blacklist", "/channel/whitelist", "/manager/v1/channel/members"], members),
            **{f"/cluster/channels/:id/:type/{name}": {} for name in ("subscribers", "allowlist", "denylist")},
        }

    def remote_calls(self):
        calls = {"wkim_message_sync": {"0": {"login_uid": "ann", **self.groups[0], "limit": self.messages}},
                 "wkim_conversation_sync": {"0": {"uid": "ann", "recents": self.messages}},
                 "wkim_service_search": {"text": json.dumps(self.long()[SEARCH + "usersearch"])}}
        return [Request("API", "POST", "/rpc/v1/" + name, b"\0" + wire(arguments)) for name, arguments in calls.items()]

    def requests(self):
        long, out = self.long(), []
        repeatable = re.findall(r'^WK_READ\("(.+?)"\)', (srv.ROOT / "lib/http/reads.def").read_text(), re.M)
        for side, method, path in srv.routes():
            if path == RPC:
                out += self.remote_calls()
            elif method != "GET" and path in WRITES:
                assert path not in repeatable, f"{path} writes, but is in lib/http/reads.def"
            elif side != "DEMO":
                assert path in long or path in SHORT, f"reading.py does not know {method} {path}"
                assert method == "GET" or path in repeatable, f"{path} reads, but is not in lib/http/reads.def"
                usual = {"uid": "ann", "login_uid": "ann", **self.groups[0]}
                if method == "GET" and path not in QUERY_WITH_LOGIN_UID:
                    del usual["login_uid"]
                fields = long.get(path, usual if method == "GET" else taken(path.removeprefix("/manager/v1"), usual))
                target = re.sub(r":\w+|\*", "1", path.replace(":id/:type", "lists/2"))
                out.append(Request(side, method, target, fields, path in long))
        return out
