"""A client of the manager port."""
import base64
import contextlib
import http.client
import itertools
import json
import urllib.parse

ACCOUNTS = {"auth": {"users": ["admin:pwd:*", "reader:pwd:[*:r]", "support:pwd:[user:r]"]},
            "jwt": {"secret": "a-secret-for-manager-tests"}}


def b64(text):
    return base64.b64encode(text.encode()).decode()


def request(port, method, path, data=None, headers=None):
    """(status, JSON or text)"""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as conn:
        conn.request(method, path, data, {"Content-Type": "application/json", **(headers or {})})
        response = conn.getresponse()
        text = response.read().decode(errors="replace")
    with contextlib.suppress(ValueError):
        return response.status, json.loads(text)
    return response.status, text


def send(server, sender, channel, text, kind=2, **more):
    status, answer = server.post("/message/send", {"from_uid": sender, "channel_id": channel, "channel_type": kind,
                                                   "payload": b64(text), **more})
    assert status == 200, answer
    return str(answer["data"]["message_id"])


class Manager:
    """Sends each request to the next node.  A path without a leading slash is below /manager/v1."""

    def __init__(self, nodes, user=None, password="pwd"):
        self.ports = itertools.cycle([node.ports["manager"] for node in nodes])
        self.headers = {}
        if user:
            self.token = self.post("/manager/login", username=user, password=password)["token"]
            self.headers = {"Authorization": "Bearer " + self.token}

    def call(self, method, path, **fields):
        path = path if path.startswith("/") else "/manager/v1/" + path
        if method == "GET":
            return request(next(self.ports), method, path + "?" + urllib.parse.urlencode(fields), None, self.headers)
        return request(next(self.ports), method, path, json.dumps(fields), self.headers)

    def ok(self, method, path, **fields):
        status, answer = self.call(method, path, **fields)
        assert status == 200, (path, status, answer)
        return answer

    def get(self, path, **query):
        return self.ok("GET", path, **query)

    def post(self, path, **body):
        return self.ok("POST", path, **body)

    def column(self, name, path, **query):
        """One member of every item of every page."""
        values, cursor = [], ""
        for _ in range(2000):
            page = self.get(path, cursor=cursor, **query)
            values += [item[name] for item in page["items"]]
            if not (cursor := page.get("next_cursor")):
                return values
        raise AssertionError(f"{path} has no last page")
