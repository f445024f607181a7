"""Calls to the manager port, as a browser makes them."""
import contextlib
import http.client
import json


def call(port, path, body=None, token=None):
    """(status, JSON or text).  A body is posted with the content type that fetch() defaults to."""
    headers = {"Origin": f"http://127.0.0.1:{port}", "Content-Type": "text/plain;charset=UTF-8"}
    if token:
        headers["Authorization"] = "Bearer " + token
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=20)) as conn:
        conn.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body), headers)
        answer = conn.getresponse()
        text = answer.read().decode()
    with contextlib.suppress(ValueError):
        return answer.status, json.loads(text)
    return answer.status, text


def login(port, name, secret):
    status, answer = call(port, "/manager/login", {"username": name, "password": secret})
    assert status == 200, (status, answer)
    return answer["token"]


def password(node):
    return (node.root / "data/admin.password").read_text()


def admin(node):
    return login(node.ports["manager"], "admin", password(node))


def statuses(nodes, token):
    return [call(node.ports["manager"], "/manager/v1/cluster", token=token)[0] for node in nodes]
