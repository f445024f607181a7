"""A stand-in for the `docker` command, which runs the manual's procedures on the image that build_image.sh built.

Each container is process 1 of its own namespaces, on a fresh overlay of the image and with Docker's default
capabilities, so only its volumes outlast it. The real Compose reads the example's files. Options that the manual
does not use are errors. A container with -p has a network of its own, and a relay for each published port,
which comes from the network's gateway. Two running containers cannot have the same fixed address, and one without a fixed address gets
the first free one. A container that has died is not started again. Like a newly
installed Docker, `network inspect` reports no gateway.
ENGINE_DIR holds the state, and ENGINE_IMAGE is the folder of the image's files, or its layers with colons between them.
With ENGINE_SLOW, a new container stands still until the first `exec` has run for two seconds, like a server that starts slowly."""

import argparse
import asyncio
import contextlib
import ipaddress
import json
import os
import secrets
import signal
import socket
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any, NoReturn

from example import NODES, compose_config, proxy_command
from hosts import PATH, beside, eventually, isolated, run
from kubernetes_api import TOOLS

CAPABILITIES = "chown dac_override fowner fsetid kill setgid setuid setpcap net_bind_service net_raw sys_chroot mknod"
GATEWAY = "172.29.51.1"  # All containers here share the example's network.


def container(files, config, layer, mounts, command, user="0:0", read_only=False, capabilities=CAPABILITIES):
    """The setup and command of a Host that runs `command` in the image. `layer` is an empty folder."""
    top = layer / "merged"
    options = f"lowerdir={files},upperdir={layer}/upper,workdir={layer}/scratch"
    setup = [
        ["mount", "-t", "tmpfs", "none", layer],
        ["mkdir", "-m", "755", top, layer / "upper", layer / "scratch"],
        ["mount", "-t", "overlay", "-o", options, "none", top],
        ["mount", "-t", "proc", "none", top / "proc"],
        ["mount", "-t", "tmpfs", "none", top / "tmp"],
        ["mount", "--rbind", "/dev", top / "dev"],
    ]
    for target, source in mounts.items():
        target, _, mode = target.partition(":")
        at = top / target[1:]
        setup.append(["mkdir", "-p", at] if source.is_dir() else ["install", "-D", "/dev/null", at])
        setup.append(["mount", "--bind", "-o", mode or ("rw" if source.is_dir() else "ro"), source, at])
    if read_only:
        setup.append(["mount", "-o", "remount,bind,ro", top])
    limits = limited(capabilities) if user == "0:0" else []
    return setup, ["chroot", f"--userspec={user}", top, *limits, "env", "-C", config["WorkingDir"], *command]


def fill_volume(files, target, volume):
    """Docker gives an empty volume the files, owner and mode that its mount point has in the image."""
    source = Path(files.split(":")[0], target.partition(":")[0][1:])
    if source.is_dir() and not any(volume.iterdir()):
        run("cp", "-a", f"{source}/.", volume)
    return volume


def limited(capabilities=CAPABILITIES):
    return ["setpriv", "--bounding-set=" + ",+".join(["-all", *capabilities.split()])]


def refuse(reason: str) -> NoReturn:
    """The command docker has this exit status for its own failures."""
    print(f"Error response from daemon: {reason}", file=sys.stderr)
    sys.exit(125)


class Engine:
    def __init__(self):
        self.dir, self.files = Path(os.environ["ENGINE_DIR"]), os.environ["ENGINE_IMAGE"]
        self.image = json.loads((self.dir / "image.json").read_text())

    def files_of(self, image: str) -> str:
        if image == "localhost/wkim":
            return self.files
        file = self.dir / f"{image.replace('/', '-')}.tag"
        return file.read_text() if file.exists() else refuse(f"no such image: {image}")

    def tag(self, image: str, name: str) -> None:
        (self.dir / f"{name.replace('/', '-')}.tag").write_text(self.files_of(image))

    def volume(self, name, target):
        path = self.dir / "volumes" / name / "_data"
        path.mkdir(parents=True, exist_ok=True)
        return fill_volume(self.files, target, path)

    def hosts_file(self, added: list[str]) -> Path:
        if not added:
            return self.dir / "hosts"
        entries = (entry.replace("host-gateway", GATEWAY).split(":", 1) for entry in added)
        file = Path(tempfile.mkdtemp(dir=self.dir), "hosts")
        file.write_text((self.dir / "hosts").read_text() + "".join(f"{address}\t{name}\n" for name, address in entries))
        return file

    def command_line(self, image, options, command, env=(), volumes=(), network=()):
        mounts = {"/etc/hosts": self.hosts_file(options.add_host)}
        for entry in *volumes, *options.v:
            source, target = entry.split(":", 1)
            if "/" in source and not Path(source).exists():
                Path(source).mkdir()
            mounts[target] = Path(source) if "/" in source else self.volume(source, target)
        for entry in options.mount:
            kind, source, target, *readonly = (part.split("=")[-1] for part in entry.split(","))
            assert kind == "bind", entry
            mounts[f"{target}:ro" if readonly else target] = existing(source)
        for target in self.image["Volumes"].keys() - mounts.keys():
            mounts[target] = self.volume(secrets.token_hex(32), target)
        variables = [*self.image["Env"], "WK_CLUSTER_SLOTCOUNT=8", *env, *options.e]
        command = [*(options.entrypoint or self.image["Entrypoint"]), *command]
        setup, command = container(self.files_of(image), self.image, Path(tempfile.mkdtemp(dir=self.dir)), mounts, command)
        return [*network, *isolated(setup, command, dict(entry.split("=", 1) for entry in variables))]

    def state(self, name):
        file = self.dir / f"{name}.json"
        return json.loads(file.read_text()) if file.exists() else {}

    def pid(self, name):
        """Process 1 of a container, or None if it does not run."""
        parent = self.state(name).get("parent")
        try:
            return int(Path(f"/proc/{parent}/task/{parent}/children").read_text())
        except (OSError, ValueError):
            return None

    def start(self, name, command_line, settings=None, **more):
        with (self.dir / "logs" / f"{name}.log").open("a") as log:
            process = subprocess.Popen(command_line, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        state = {"parent": process.pid, "command_line": command_line, "settings": settings, **more}
        (self.dir / f"{name}.json").write_text(json.dumps(state))

        def has_started() -> bool:
            with contextlib.suppress(OSError):
                return Path(f"/proc/{self.pid(name)}/comm").read_text().strip() in ("wkim-server", "nginx")
            return process.poll() is not None

        eventually(has_started, f"the start of {name}")
        if "ENGINE_SLOW" in os.environ:
            os.kill(self.pid(name), signal.SIGSTOP)

    def resume(self, name: str) -> None:
        """A container keeps the paths that it was made with, and Docker makes a folder that has gone."""
        state = self.state(name)
        for volume in (state["settings"] or {}).get("volumes", ()):
            if volume["type"] == "bind" and not Path(volume["source"]).exists():
                Path(volume["source"]).mkdir(parents=True)
        self.start(name, **{key: value for key, value in state.items() if key != "parent"})

    def stop(self, *names):
        for pid in filter(None, map(self.pid, names)):
            os.kill(pid, signal.SIGTERM)
        eventually(lambda: not any(map(self.pid, names)), f"the end of {names}")

    def beside(self, name, command):
        pid = self.pid(name) or sys.exit(f"container {name} is not running")
        settings = self.state(name)["settings"] or {}
        return [*beside(pid), *limited(), "env", "-i", *self.image["Env"], *variables_of(settings), *command]

    def network(self, name, address):
        name += "-" + address.rsplit(".", 1)[1]
        if not Path("/run/netns", name).exists():
            run("ip", "netns", "add", name)
            run(*f"ip link add v{name} master hosts up type veth peer eth0 netns {name}".split())
            for words in "link set lo up", "link set eth0 up", f"address add {address}/24 dev eth0":
                run("ip", "-n", name, *words.split())
        return ["nsenter", f"--net=/run/netns/{name}"]

    def publish(self, name: str, ports: list[str]) -> list[str]:
        """Returns the prefix of a command in a new network, of which only these ports reach the machine's."""
        for network in Path("/run/netns").glob(f"{name}-2[0-9][0-9]"):  # The relays of a removed container still run.
            return ["nsenter", f"--net={network}"]
        source = GATEWAY
        address = f"{source.rsplit('.', 1)[0]}.{200 + len(list(Path('/run/netns').glob('*')))}"
        run("ip", "address", "replace", f"{source}/24", "dev", "hosts")
        prefix: list[str] = self.network(name, address)
        for entry in ports:
            *host, outside, inside = entry.split(":")
            with socket.create_server((host[0] if host else "0.0.0.0", int(outside))) as listener:
                subprocess.Popen([sys.executable, __file__, "relay", source, address, inside], stdin=listener,
                                 stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        return prefix

    def address_for(self, project: dict[str, Any], service: dict[str, Any]) -> str:
        taken = {self.state(other)["address"] for other in project["services"] if self.pid(other)}
        if fixed := (service["networks"]["default"] or {}).get("ipv4_address"):
            return refuse("Address already in use") if fixed in taken else str(fixed)
        (pool,) = project["networks"]["default"]["ipam"]["config"]
        # The test's proxy and Prometheus have no network of their own, so their addresses are never free.
        taken |= {GATEWAY} if "ip_range" in pool else {GATEWAY, "172.29.51.2", "172.29.51.3"}
        return next(str(each) for each in ipaddress.ip_network(pool.get("ip_range", pool["subnet"])).hosts() if str(each) not in taken)

    def service_line(self, project, name, options, command=()):
        service = project["services"][name]
        address = self.address_for(project, service)
        if name == "nginx":
            return isolated(*proxy_command(service, self.dir / name), {"PATH": PATH})
        volumes = []
        for volume in service.get("volumes", ()):
            if volume["type"] == "bind" and volume["bind"].get("create_host_path") is False:
                existing(volume["source"])
            source = volume["source"] if volume["type"] == "bind" else project["volumes"][volume["source"]]["name"]
            volumes.append(f"{source}:{volume['target']}")
        return self.command_line(service["image"], options, command, variables_of(service), volumes, self.network("node", address))

    def up(self, project, options):
        services = project["services"]
        names = [name for name in options.words or services if name != "prometheus" and "profiles" not in services[name]]
        if any(self.pid(name) and self.state(name)["network"] != project["networks"] for name in services):
            refuse("the network has changed, and has active endpoints")
        changed = [n for n in names if options.force_recreate or self.state(n).get("settings") != services[n]]
        self.stop(*(() if options.no_recreate else changed))
        for name in names:
            if self.pid(name):
                continue
            if options.no_recreate and self.state(name):
                self.resume(name)
            else:
                self.start(name, self.service_line(project, name, options), services[name], project=project["name"],
                           network=project["networks"], address=self.address_for(project, services[name]))
        for name in names if options.wait else ():
            if check := services[name].get("healthcheck"):
                kind, *words = check["test"]
                command = words if kind == "CMD" else ["sh", "-c", *words]
                eventually(lambda name=name, command=command: run(*self.beside(name, command)) == "", f"the health of {name}")

    def logs(self, names: list[str], count: int) -> None:
        for name in names or NODES:
            with contextlib.suppress(FileNotFoundError):
                print(*(self.dir / "logs" / f"{name}.log").read_text().splitlines()[-count:], sep="\n")


def existing(source: str) -> Path:
    return Path(source) if Path(source).exists() else refuse(f"bind source path does not exist: {source}")


async def relay(source: str, address: str, port: int) -> None:
    """Passes the connections of the listener on standard input to a container, as docker-proxy does."""

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer):
            while data := await reader.read(65536):
                writer.write(data)
                await writer.drain()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            inner_reader, inner_writer = await asyncio.open_connection(address, port, local_addr=(source, 0))
            await asyncio.gather(copy(reader, inner_writer), copy(inner_reader, writer))

    await (await asyncio.start_server(serve, sock=socket.socket(fileno=0))).serve_forever()


def variables_of(service):
    return [f"{name}={value}" for name, value in service.get("environment", {}).items()]


def parse(arguments):
    parser = argparse.ArgumentParser(prog="docker", allow_abbrev=False)
    for flag in "-d", "-i", "-T", "-q", "--rm", "--wait", "--no-deps", "--force-recreate", "--no-recreate":
        parser.add_argument(flag, action="store_true")
    for option in "-e", "-v", "-p", "-t", "--name", "--entrypoint", "--add-host", "--mount", "--network", "--restart", "--log-driver", "--tail", \
                  "--status", "--wait-timeout":
        parser.add_argument(option, action="append", default=[])
    parser.add_argument("words", nargs=argparse.REMAINDER)
    return parser.parse_args(arguments)


def main(arguments):
    if arguments[0] == "relay":
        return asyncio.run(relay(arguments[1], arguments[2], int(arguments[3])))
    if arguments[:2] == ["network", "inspect"]:
        return print()
    engine, files, project = Engine(), [], None
    if arguments[0] == "compose":
        arguments = arguments[1:]
        while arguments[0] in ("-f", "--profile"):
            files, arguments = files + arguments[:2], arguments[2:]
        if arguments[0] == "config":
            os.execv(TOOLS / "docker-compose", ["docker-compose", *files, *arguments])
        project = compose_config(*files, "--profile", "*")
    verb, options = arguments[0], parse(arguments[1:])
    words = options.words
    if verb == "stop":
        return engine.stop(*words)
    if verb in ("start", "restart"):
        engine.stop(*(words if verb == "restart" else ()))
        for name in words:
            if not engine.pid(name):
                engine.resume(name)
        return None
    if verb == "logs":
        return engine.logs(words, int(*options.tail))
    if verb == "ps":
        assert options.q and options.status == ["running"], arguments
        return print(*filter(None, map(engine.pid, words)), end="")
    if verb == "tag":
        return engine.tag(*words)
    if verb == "rm":
        return sys.exit("the container is running") if engine.pid(words[0]) else (engine.dir / f"{words[0]}.json").unlink()
    if verb == "up":
        return engine.up(project, options)
    if verb == "exec":
        if project and engine.state(words[0]).get("project") != project["name"]:
            sys.exit(f"service {words[0]} is not running")
        line = engine.beside(words[0], words[1:])
        if "ENGINE_SLOW" in os.environ:
            with subprocess.Popen(line) as command:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    command.wait(2)
                os.kill(engine.pid(words[0]), signal.SIGCONT)
            sys.exit(command.returncode)
    elif verb == "run" and project:
        line = engine.service_line(project, words[0], options, words[1:])
    else:
        assert verb == "run", arguments
        network = engine.publish(options.name[0], options.p) if options.p else ()
        for entry in options.network:
            pid = engine.pid(entry.removeprefix("container:")) or refuse("cannot join the network of a container that does not run")
            network = ["nsenter", f"--net=/proc/{pid}/ns/net"]
        line = engine.command_line(words[0], options, words[1:], network=network)
    if options.d:
        return engine.start(options.name[0], line, restart=options.restart)
    os.execvp(line[0], line)


if __name__ == "__main__":
    main(sys.argv[1:])
