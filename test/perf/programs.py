"""Servers that are measured: one, or three that are one cluster.  Each is ended by its own process id."""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "test" / "api"))
import server as srv  # noqa: E402  of the tests: free ports
BUILD = pathlib.Path(os.environ.get("WKIM_BUILD", ROOT / "build")).resolve()
SERVER, LOAD = BUILD / "wkim-server", BUILD / "wkload"
PORTS = os.environ.get("WKIM_TEST_PORTS", "28000-28999")  # away from those of the tests
# The load clients have no tokens, and are faster than people.
LIFTED = {"tokenAuthOn": "false", "files.bytesPerDay": 0,
          **{"limits." + key: 0 for key in ("sendPerSecond", "sendPerSecondPerUser", "maxConnectionsPerIp", "maxConnectionsPerUser")},
          **{"clients." + key: 0 for key in ("newChatsPerHour", "groupAddsPerHour", "emptyChatsPerHour")}}
JOIN_TOKEN = "the-join-token-of-the-benchmarks"


def same_behaviour(program: str | pathlib.Path) -> dict[str, str]:
    """The setting with which an earlier release behaves as this build does."""
    return {} if pathlib.Path(program).resolve() == SERVER else {"defaults": "0.7"}


class Failed(RuntimeError):
    pass


def read(path, default=""):
    try:
        return pathlib.Path(path).read_text()
    except OSError:
        return default


class Program:
    """A child process, ended by its own id."""
    started = []

    def __init__(self, command, log):
        self.command, self.log = command, log
        self.start()
        Program.started.append(self)

    def start(self):
        """Also starts it again after stop()."""
        with open(self.log, "ab") as out:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=out, stderr=out)
        self.pid, self.usage = self.process.pid, None

    def check(self):
        if self.usage is None and os.waitid(os.P_PID, self.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
            raise Failed("%s ended by itself:\n%s" % (self.process.args[0], read(self.log)[-2000:]))

    def stop(self, how=signal.SIGTERM):
        """Ends it, by default in order; usage then holds what the kernel counted for it."""
        if self.usage is not None:
            return
        os.kill(self.pid, how)
        for _ in range(3000):
            pid, status, usage = os.wait4(self.pid, os.WNOHANG)
            if pid:
                break
            time.sleep(0.01)
        else:
            os.kill(self.pid, signal.SIGKILL)
            pid, status, usage = os.wait4(self.pid, 0)
        self.usage, self.process.returncode = usage, os.waitstatus_to_exitcode(status)

    def cpu_s(self):
        """What all its threads took so far, also those that have ended, to the nanosecond."""
        return time.clock_gettime(~self.pid << 3 | 2)  # the id that clock_getcpuclockid() returns

    def proc(self, file, field):
        """A number from /proc/PID/status or /proc/PID/io."""
        lines = pathlib.Path("/proc/%d/%s" % (self.pid, file)).read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(field + ":"))


TOKEN_FILES = {}    # by HTTP port: where that node generates its token


class Api:
    """One kept connection to an HTTP port."""

    def __init__(self, port, token=""):
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        self.headers = {"Content-Type": "application/json", **({"token": token} if token else {})}

    def request(self, method, path, body=None, status=200):
        headers, file = self.headers, TOKEN_FILES.get(self.connection.port)
        if path.startswith(("/cluster/", "/manager/v1/", "/slot/")) and file and file.exists():
            headers = {"token": file.read_text(), **headers}    # httpOpen does not open these routes
        self.connection.request(method, path, body, headers)
        response = self.connection.getresponse()
        text = response.read()
        if response.status != status:
            raise Failed("%s %s: %d %s" % (method, path, response.status, text[:300]))
        return text

    def post(self, path, body):
        return json.loads(self.request("POST", path, json.dumps(body).encode()))

    def send_batch(self, sender, recipients, payload):
        """Stores one message in the person channel of each recipient."""
        answer = self.post("/message/sendbatch", {"header": {"red_dot": 1}, "from_uid": sender,
                                                  "subscribers": recipients,
                                                  "payload": base64.b64encode(payload).decode()})
        if answer["fail_uids"]:
            raise Failed("/message/sendbatch refused %d messages: %s" % (len(answer["fail_uids"]), answer["reason"][0]))


class Node(Program):
    """A server that may not be ready yet."""
    READY, IN_ORDER = "/readyz", True
    WS_PATH, API_PREFIX, API_HAS_TLS = "/", "", False
    PRESET = LIFTED  # the settings below those of a benchmark

    def __init__(self, folder, ports, more=(), program=SERVER):
        tcp, self.http, ws, self.manager, cluster = ports
        self.folder, self.address = folder, "127.0.0.1:%d" % tcp
        self.listeners = {"tcp": self.address, "ws": "127.0.0.1:%d" % ws}
        options = {"mode": "release", "rootDir": folder, "addr": "tcp://" + self.address,
                   "httpAddr": "127.0.0.1:%d" % self.http, "wsAddr": "ws://127.0.0.1:%d" % ws,
                   "manager.addr": "127.0.0.1:%d" % self.manager, "demo.on": "false",
                   "cluster.addr": "tcp://127.0.0.1:%d" % cluster, **dict(more)}
        if "wssConfig.certFile" in options:
            self.listeners["wss"] = "127.0.0.1:%d" % srv.free_ports(1, PORTS)[0]
            options["wssAddr"] = "wss://" + self.listeners["wss"]
        if "clientApi.addr" in options:  # each node needs its own
            (self.client_api,) = srv.free_ports(1, PORTS)
            options["clientApi.addr"] = "127.0.0.1:%d" % self.client_api
            if pathlib.Path(program).resolve() == SERVER:  # 0.10.0 lacks the key, and behaves as with it
                options["clientApi.onSockets"] = "true"
        self.program = program
        TOKEN_FILES[self.http] = folder / "manager.token"
        super().__init__([str(program), *self.arguments(folder, options)], folder.with_suffix(".log"))

    def arguments(self, folder, options):
        door = {} if "managerToken" in options else {"httpOpen": "true"}    # the load clients send no token
        options = {**same_behaviour(self.program), **door, **self.PRESET, **options}
        return ["--config", os.devnull, *(a for o in options.items() for a in ("--set", "%s=%s" % o))]

    def wait(self, seconds=20):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.check()
            with contextlib.suppress(OSError, http.client.HTTPException):
                c = http.client.HTTPConnection("127.0.0.1", self.http, timeout=2)
                c.request("GET", self.READY)
                if c.getresponse().status == 200:
                    return
            time.sleep(0.02)
        raise Failed("%s does not get ready:\n%s" % (self.process.args[0], read(self.log)[-2000:]))

    def metric(self, name, token=""):
        """The sum over its labels."""
        lines = Api(self.manager, token).request("GET", "/metrics").decode().splitlines()
        values = [float(line.split()[-1]) for line in lines if line.startswith((name + " ", name + "{"))]
        if not values:
            raise Failed("/metrics has no " + name)
        return sum(values)


class LimitedNode(Node):
    """A server with the product's own limits and sign-in."""
    PRESET = {}


class NodeOfVersion2(Node):
    """WuKongIM 2 with the same settings, from a file.  Its clusters deliver out of order, which the load
    client calls a failure."""
    READY, IN_ORDER = "/health", False

    def arguments(self, folder, options):
        tree = {}
        options = {**options, "cluster.apiUrl": "http://" + options["httpAddr"], "logger.level": 3,
                   "cluster.initNodes": options["cluster.initNodes"].split(","),
                   "plugin.socketPath": folder.with_suffix(".sock")}
        for key, value in options.items():
            group, _, name = key.rpartition(".")
            (tree.setdefault(group, {}) if group else tree)[name] = value
        folder.with_suffix(".yaml").write_text(json.dumps(tree, default=str))
        return ["--config", str(folder.with_suffix(".yaml"))]


class Nats(Node):
    """One nats-server with the stream that `wkload --nats` expects.  It follows the key storage.sync."""
    READY = "/healthz"
    STREAM = {"name": "chat", "subjects": ["in.>"], "storage": "file", "republish": {"src": "in.>", "dest": "to.>"}}

    def arguments(self, folder, options):
        self.listeners["nats"] = self.address
        jetstream = {"store_dir": str(folder)}
        if options.get("storage.sync") != "false":
            jetstream["sync_interval"] = "always"
        config = {"listen": self.address, "http": options["httpAddr"], "jetstream": jetstream}
        folder.with_suffix(".conf").write_text(json.dumps(config, indent=1) + "\n")
        return ["--config", str(folder.with_suffix(".conf"))]

    def wait(self, seconds=20):
        super().wait(seconds)
        body = json.dumps(self.STREAM).encode()
        with socket.create_connection(self.address.split(":"), seconds) as link:
            link.sendall(b'CONNECT {"verbose":false}\r\nSUB created 1\r\n'
                         b"PUB $JS.API.STREAM.CREATE.chat created %d\r\n%b\r\n" % (len(body), body))
            answer = next((line for line in link.makefile("rb") if line.startswith(b"{")), b"")
        if b'"republish"' not in answer:
            raise Failed("nats-server has not created the stream: %s" % answer)


class CoreNats(Node):
    """A nats-server without JetStream, alone or with routes to the other nodes."""
    READY = "/healthz"

    def arguments(self, folder: pathlib.Path, options: dict[str, str]) -> list[str]:
        self.listeners["nats"] = self.address
        own = options["cluster.addr"].replace("tcp:", "nats:")
        everyone = ["nats://" + node.partition("@")[2] for node in options.get("cluster.initNodes", "").split(",") if node]
        self.routes = [route for route in everyone if route != own]
        cluster = ["--cluster_name", "perf", "--cluster", own, "--routes", ",".join(self.routes)] if self.routes else []
        return ["--addr", "127.0.0.1", "--port", self.address.partition(":")[2], "--http_port", str(self.http), *cluster]

    def wait(self, seconds: float = 20) -> None:
        def peers() -> set[str]:
            return {route["remote_id"] for route in json.loads(Api(self.http).request("GET", "/routez"))["routes"]}
        super().wait(seconds)
        srv.wait_for(lambda: len(peers()) == len(self.routes), seconds, "the routes of nats-server")


class Wkim:
    """`count` servers that are one cluster, under load as one."""

    def __init__(self, folder, name, count=1, program=SERVER, node=Node, settings=()):
        self.root, self.runs = folder / name, 0
        self.root.mkdir()
        ports = [srv.free_ports(5, PORTS) for _ in range(count)]
        listed = ",".join("%d@127.0.0.1:%d" % (i + 1, p[4]) for i, p in enumerate(ports))
        own = {"cluster.initNodes": listed, "cluster.joinToken": JOIN_TOKEN} if count > 1 else {}
        self.nodes = [node(self.root / str(i), p, {**({"cluster.nodeId": i, **own} if own else {}), **dict(settings)},
                           program) for i, p in enumerate(ports, 1)]
        for started in self.nodes:
            started.wait(60)
        self.http = self.nodes[0].http

    def check(self):
        for node in self.nodes:
            node.check()

    def stop(self):
        """Together: the last nodes of a cluster have nobody to hand over to."""
        for node in self.nodes:
            if node.usage is None:
                os.kill(node.pid, signal.SIGTERM)
        for node in self.nodes:
            node.stop()
            if node.process.returncode:
                raise Failed("wkim-server ended with %d:\n%s" % (node.process.returncode,
                                                                 read(node.log)[-2000:]))

    def cpu_s(self):
        return sum(node.cpu_s() for node in self.nodes)

    def load(self, scenario, seconds, *options, listener="tcp", tolerated=frozenset()):
        self.runs += 1
        report = self.root / ("load-%d.json" % self.runs)
        command = [str(LOAD), scenario, "--http", "http://127.0.0.1:%d" % self.http, "--duration",
                   str(seconds), "--warmup", "0.7", "--login-limit", "30", "--quiet", "--json",
                   str(report)] + [str(o) for o in options]
        for node in self.nodes:
            command += ["--" + listener, node.listeners[listener], "--pid", str(node.pid)]
        out = subprocess.run(command, capture_output=True, text=True, timeout=seconds + 75)
        failures = set(json.loads(read(report) or "{}").get("failures", ()))
        if out.returncode and not (failures and failures <= tolerated) and (self.nodes[0].IN_ORDER or not report.exists()):
            raise Failed("%s\n%s%s" % (" ".join(command), out.stdout[-3000:], out.stderr[-1000:]))
        got = json.loads(report.read_text())
        if not got["window_s"]:
            raise Failed("nothing was measured: %s\n%s%s" % (" ".join(command), out.stdout[-3000:], out.stderr[-1000:]))
        cpu = sum(got["server_window_end"][k] - got["server_window_start"][k] for k in
                  ("user_s", "system_s"))
        got["server_cores"] = cpu / got["window_s"]
        got["client_cores"] = got["client_cpu_s"] / got["window_s"]
        return got


def cores(got):
    return "server %.2f cores, client %.2f" % (got["server_cores"], got["client_cores"])


def stop_all():
    for program in Program.started:
        program.stop()
