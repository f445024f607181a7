"""Two JavaScript clients chat through an installed package: as an embedded service, and as python -m wkim."""
import json
import pathlib
import subprocess
import sys
import tempfile
import urllib.request

import wkim.sync

TESTS = pathlib.Path(__file__).resolve().parents[3] / "test"
sys.path.append(str(TESTS / "api"))
from server import eventually


def get(url, body=None):
    return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, body, timeout=20).read()


def ready():
    try:
        get("http://127.0.0.1:6001/readyz")
    except OSError as error:
        raise AssertionError(error) from error


def chat():
    eventually(ready, 60)
    for uid in "anna", "ben":
        get("http://127.0.0.1:6001/user/token", json.dumps({"uid": uid, "token": "any", "device_flag": 1}).encode())
    pages = pathlib.Path(wkim.__file__).with_name("lib") / "web"
    assert get("http://127.0.0.1:5300/web/") == (pages / "console/index.html").read_bytes()
    assert get("http://127.0.0.1:6400/chat/embed.js") == (pages / "chatdemo/chat/embed.js").read_bytes()
    subprocess.run(["node", TESTS / "bare/chat.mjs", "ws://127.0.0.1:6200"], check=True, timeout=120)


assert wkim.__file__.startswith(sys.prefix), wkim.__file__
with tempfile.TemporaryDirectory() as folder:
    config = pathlib.Path(folder, "wk.yaml")
    config.write_text(f"rootDir: {folder}\nhttpAddr: 127.0.0.1:6001\nhttpOpen: true\nwsAddr: ws://127.0.0.1:6200\n"
                      "clientApi: {addr: '127.0.0.1:6400', page: true}\n")
    server = subprocess.Popen([sys.executable, "-m", "wkim", "--config", config])
    try:
        chat()
    finally:
        server.terminate()
        assert server.wait(60) == 0
    with wkim.sync.Service(config) as service:
        chat()
        assert [m.text for m in service.history("ben", login_uid="anna")] == ["Hello ben", "Hello anna"] * 2
print("chatted")
