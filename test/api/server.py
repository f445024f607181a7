"""Starts wkim-server for a test: ports of its own, a temporary rootDir, ended by process id.

WKIM_SERVER names another program, WKIM_TEST_PORTS the first and last port to take ("27000-27999").
The README explains WKIM_TEST_SHARDS, WKIM_TEST_SEED and WKIM_TEST_TAGS.
"""
import contextlib
import http.client
import json
import os
import pathlib
import random
import re
import resource
import shutil
import signal
import socket
import subprocess
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAM = os.environ.get("WKIM_SERVER", str(ROOT / "build" / "wkim-server"))
VECTORS = ROOT / "test" / "vectors"
SANITIZED = "WKIM_SANITIZED" in os.environ  # slow, and its memory is not ours alone
PATIENCE = 6 if SANITIZED else 1            # times the seconds until a server is up
SHARDS = int(os.environ.get("WKIM_TEST_SHARDS", 1))     # benchmarks set 0: all threads follow the cores
EAGER_DORMANCY = {"WKIM_TEST_EAGER_DORMANCY": "1"}      # in a server's environment: every account counts as large and idle
SEED = os.environ.get("WKIM_TEST_SEED", "1")
SEED = random.randrange(1 << 30) if SEED == "fresh" else int(SEED)
TAGS = os.environ.get("WKIM_TEST_TAGS", "privileged").split(",")
TIMED = "timed" in TAGS and not SANITIZED   # the machine is idle: time, rates and resident memory count
# Tests are faster or slower than people, and most sign in without a token. A test of one of these keys sets it itself.
ROOMY = json.loads((ROOT / "test/api/roomy.json").read_text())
# Most tools and sockets of the tests send no token to the HTTP API either. The routes of operators still need it.
RIG = {**ROOMY, "tokenAuthOn": False, "httpOpen": True}
# Visitors exist only beside users with tokens. They mostly write to customer service and info channels.
VISITORS = {"tokenAuthOn": True, "customerService": {"visitorsOn": True}, "clients": {"channelTypes": []}}
# The options for WuKongIM 2's recordings: its dialect, and the doors that they use.
RECORDED = {"compat": ["wukongim2"], "customerService": {"visitorsOn": True}, "event": {"pushPrivate": True}}
# What a broken invariant and the sanitizers say.
REPORT = re.compile(r"invariant broken|ERROR: \w+Sanitizer|WARNING: ThreadSanitizer|: runtime error: ")
LISTENERS = ("tcp", "http", "ws", "wss", "manager", "cluster")
BACKGROUND_WORK = ("balancing", "retention", "healing", "health",     # what Server.hold can hold (lib/base/hold.h)
                   "erasure", "deletion", "ownership", "folder", "file_check", "bucket_check", "scrub", "reminders")
given = []      # ports of this process, oldest first: who asked may not listen yet
# Some tests open more sockets than the 1024 that a login shell allows at first.
SOFT_FILES, HARD_FILES = resource.getrlimit(resource.RLIMIT_NOFILE)
resource.setrlimit(resource.RLIMIT_NOFILE, (max(SOFT_FILES, min(HARD_FILES, 16384)), HARD_FILES))


def timed(test):
    """Tags a test or class that needs an idle machine. For a single assertion, use `if TIMED`."""
    return test if TIMED else None


def privileged(test):
    """Tags a test or class that needs root, namespaces or IPv6: CI runs it, make check does not."""
    return test if "privileged" in TAGS else None


def free_ports(count, span=None):
    """Ports nobody listens on; the range keeps them apart from the kernel's own choices."""
    first, last = map(int, (span or os.environ.get("WKIM_TEST_PORTS", "27000-27999")).split("-"))
    ports = [p for p in range(first, last + 1) if p not in given]
    random.SystemRandom().shuffle(ports)
    ports += [p for p in given if first <= p <= last]
    found = []
    for port in ports:
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                s.bind(("127.0.0.1", port))
            except OSError:
                continue
        found.append(port)
        if len(found) == count:
            given[:] = [p for p in given if p not in found] + found
            return found
    raise RuntimeError("no %d free ports between %d and %d" % (count, first, last))


def eventually(check, seconds=20.0):
    """What `check` returns, as soon as it raises no AssertionError; its last one after so many seconds."""
    end = time.monotonic() + seconds * PATIENCE
    while True:
        try:
            return check()
        except AssertionError:
            if time.monotonic() > end:
                raise
        time.sleep(0.05)


def wait_for(condition, seconds=30.0, what="the condition"):
    """The first true result of `condition`; an AssertionError after so many seconds."""
    def check():
        result = condition()
        assert result, "timed out after %g s waiting for %s" % (seconds * PATIENCE, what)
        return result
    return eventually(check, seconds)


def routes():
    """(side, method, path) of each row of the server's table of routes."""
    found = []
    for line in (ROOT / "lib" / "http" / "routes.def").read_text().splitlines():
        part = re.match(r'#include "(.+)"', line)
        text = (ROOT / "lib" / part[1]).read_text() if part else line
        found += re.findall(r'^WK_ROUTE\((\w+), "(\w+)", "([^"]+)"', text, re.M)
    return found


def merged(base, more):
    out = dict(base)
    for key, value in more.items():
        out[key] = merged(out[key], value) if isinstance(out.get(key), dict) and isinstance(value, dict) \
            else value
    return out


def certificate(root):
    """(certificate, key) of a TLS listener, made in the folder."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                    "-nodes", "-keyout", root / "key.pem", "-out", root / "cert.pem", "-days", "2",
                    "-subj", "/CN=localhost"], check=True, capture_output=True)
    return root / "cert.pem", root / "key.pem"


class Server:
    """One wkim-server. `options` is merged over a quiet single node; JSON text is a valid wk.yaml.
    `host`: its address, another one when `prefix` puts it into a network of its own.
    `pinned`: its numbers of threads are the same on every machine.
    `preset`: the settings below `options`; {} leaves the product's own limits and sign-in."""

    program, flags = None, ()   # of its next start; None: PROGRAM
    launched = None             # the program of its last start

    def __init__(self, options=None, root=None, token="", wss=None, ports=None, files=None,
                 environment=None, prefix=(), host="127.0.0.1", pinned=True, preset=RIG):
        self.own_root, self.host = root is None, host
        self.root = pathlib.Path(root or tempfile.mkdtemp(prefix="wkim-api-"))
        self.ports = dict(zip(LISTENERS, free_ports(len(LISTENERS), ports)))
        self.headers = {"token": token} if token else {}
        self.process, self.log, self.files = None, None, files     # files: limit of open ones
        self.environment, self.prefix = environment or {}, prefix   # prefix: a command that runs it
        if token or "managerToken" in (options or {}):
            preset = {key: value for key, value in preset.items() if key != "httpOpen"}
        self.options = merged(merged(preset, self.defaults(wss)), options or {})
        if pinned and SHARDS:
            self.pin_threads()
        self.config = self.root / "wk.json"
        self.write_config()

    def defaults(self, wss):
        at = {name: "%s:%d" % (self.host, port) for name, port in self.ports.items()}
        out = {"mode": "release", "rootDir": str(self.root / "data"), "addr": "tcp://" + at["tcp"],
               "httpAddr": at["http"], "wsAddr": "ws://" + at["ws"], "manager": {"addr": at["manager"]},
               "demo": {"on": False}, "disableEncryption": True, "logger": {"dir": str(self.root / "logs")},
               "cluster": {"nodeId": 1001, "addr": "tcp://" + at["cluster"]}}
        if wss:
            out["wssAddr"] = "wss://" + at["wss"]
            out["wssConfig"] = {"certFile": str(wss[0]), "keyFile": str(wss[1])}
        return out

    def pin_threads(self):
        self.options = merged({"limits": {"shards": SHARDS, "wsThreads": 1, "httpThreads": 1}}, self.options)
        if self.options["limits"]["shards"] != 1:   # one shard has one writer, and 0.1.0 lacks the key
            self.options = merged({"storage": {"writeThreads": SHARDS}}, self.options)

    def write_config(self):
        self.config.write_text(json.dumps(self.options, indent=1))

    @property
    def tcp(self):
        return (self.host, self.ports["tcp"])

    @property
    def ws(self):
        return (self.host, self.ports["ws"])

    @property
    def base(self):
        return "http://%s:%d" % (self.host, self.ports["http"])

    @property
    def token(self):
        """What the HTTP API wants now: the test's own token, or else the generated one, or else nothing."""
        with contextlib.suppress(OSError):
            return self.headers.get("token") or (self.root / self.options.get("rootDir", "") / "manager.token").read_text().strip()
        return ""

    def launch(self):
        """Starts the process without waiting for anything."""
        clean = {k: v for k, v in os.environ.items() if not k.startswith("WK_")}
        limit = ["prlimit", "--nofile=%d" % self.files] if self.files else []
        with open(self.root / "out.log", "ab") as log:
            self.launched = str(self.program or PROGRAM)
            command = [self.launched, "--config", str(self.config), *self.flags]
            self.process = subprocess.Popen([*self.prefix, *limit, *command], cwd=self.root,
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env={**clean, "WKIM_TEST_HOLD": str(self.root / "held"), **self.environment})

    def start(self, wait=20.0):
        """Starts the process and waits until it serves."""
        self.launch()
        end = time.monotonic() + wait * PATIENCE
        while time.monotonic() < end:
            if self.process.poll() is not None:
                raise RuntimeError("the server ended with %d\n%s" % (self.process.returncode, self.tail()))
            if self.ready():
                return self
            time.sleep(0.02)
        raise RuntimeError("the server is not ready\n" + self.tail())

    def ready(self):
        """Both the API and the client port answer."""
        try:
            status, _ = self.call("GET", "/health", timeout=2)
            with socket.create_connection(self.tcp, timeout=2):
                return status == 200
        except (OSError, http.client.HTTPException):
            return False

    def settle(self, seconds=120):
        """The product's barrier: waits until this node's whole cluster is at rest, as `status --wait` does.
        Returns the status. It needs this release on the node, and on one replica of each slot."""
        seconds = min(seconds * PATIENCE, 300)

        def ask():
            with contextlib.suppress(ConnectionRefusedError):
                answer = self.call("GET", f"/cluster/status?wait={seconds}", timeout=seconds + 30)
                return answer if answer[0] != 503 else None
        code, status = wait_for(ask, seconds / PATIENCE, "the node to start")
        assert code == 200 and "at_rest" in status, f"the node has no barrier: {code} {status}"
        assert status["at_rest"], f"not at rest after {seconds} s: " + "; ".join(wait["text"] for wait in status["waits"])
        return status

    @contextlib.contextmanager
    def hold(self, work):
        """Holds this background work, also across restarts. A step that has begun still ends."""
        assert work in BACKGROUND_WORK, work
        mark = self.root / "held" / work
        mark.parent.mkdir(exist_ok=True)
        mark.touch(exist_ok=False)
        try:
            yield
        finally:
            mark.unlink()

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        """kill -9: nothing is flushed, nobody is told."""
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()

    @contextlib.contextmanager
    def paused(self):
        """The server finds all that is sent meanwhile at once, however slowly the test sends it."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def stop(self, wait=60.0):
        """Orderly; the exit status, or -9 when it had to be killed."""
        if self.alive():
            self.process.terminate()
            try:
                self.process.wait(wait * PATIENCE)
            except subprocess.TimeoutExpired:
                self.kill()
        return self.process.returncode if self.process else 0

    def close(self):
        """Ends the server; an AssertionError when that, or its whole run, was not in order."""
        problem = self.problem()
        if self.own_root:
            shutil.rmtree(self.root, ignore_errors=True)
        if problem:
            raise AssertionError(problem)

    def problem(self):
        if self.alive():
            code = self.stop()
            if code:
                return "the server ended with %d after SIGTERM\n%s" % (code, self.tail())
        code = self.process.returncode if self.process else 0
        if code < 0 and -code not in (signal.SIGKILL, signal.SIGTERM):
            return "the server died of signal %d\n%s" % (-code, self.tail(60))
        path = self.root / "out.log"
        text = path.read_text(errors="replace") if path.exists() else ""
        found = REPORT.search(text)
        return text[max(0, found.start() - 200):][:8000] if found else None

    def call(self, method, path, body=None, headers=None, timeout=20, raw=None, port="http"):
        """One HTTP call: (status, decoded JSON or text). The API port gets the token, unless `headers` has another."""
        token = self.token if port == "http" else ""
        result = self.call_once(method, path, body, {**({"token": token} if token else {}), **(headers or {})}, timeout, raw, port)
        if result[0] == 401 and port == "http" and self.token != token:     # A new node has just taken its cluster's token.
            return self.call(method, path, body, headers, timeout, raw, port)
        return result

    def call_once(self, method, path, body, headers, timeout, raw, port):
        data = raw if raw is not None else None if body is None else json.dumps(body).encode()
        head = dict(self.headers, **headers)
        if data is not None:
            head.setdefault("Content-Type", "application/json")
        conn = http.client.HTTPConnection(self.host, self.ports[port], timeout=timeout)
        try:
            conn.request(method, path, data, head)
            answer = conn.getresponse()
            text = answer.read()
            with contextlib.suppress(ValueError):
                return answer.status, json.loads(text)
            return answer.status, text.decode("utf-8", "replace")
        finally:
            conn.close()

    def post(self, path, body, timeout=20):
        return self.call("POST", path, body, timeout=timeout)

    def memory(self):
        """Resident bytes. Assert on them only if TIMED: they depend on the allocator and the host."""
        for line in pathlib.Path("/proc/%d/status" % self.process.pid).read_text().splitlines():
            if line.startswith("VmRSS:"):
                return int(line.split()[1]) * 1024
        raise AssertionError("the server has ended\n" + self.tail())

    def tail(self, lines=30):
        out = []
        for path in [self.root / "out.log", *sorted((self.root / "logs").glob("*.log"))]:
            if path.exists():
                text = path.read_text(errors="replace").splitlines()[-lines:]
                out += ["-- %s" % path.name, *text]
        return "\n".join(out)


class Running:
    """Mix-in for unittest.TestCase: servers that end with the test and show their log if it failed."""

    def serve(self, options=None, start=True, **more):
        server = Server(options, **more)
        self.addCleanup(self.end, server)
        return server.start() if start else server

    def end(self, server):
        outcome = getattr(self, "_outcome", None)
        if outcome is not None and getattr(outcome, "success", True) is False:
            print(server.tail())
        server.close()
