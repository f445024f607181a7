"""Starts the services of examples/cluster in network namespaces, with the settings that Compose reads from it."""

import json
import os
import re
import shutil
from pathlib import Path
from typing import Any

from hosts import PATH, ROOT, HostsTest, eventually, http, run
from kubernetes_api import TOOLS

EXAMPLE = ROOT / "examples/cluster"
DEMO = ROOT / "examples/cluster-demo"
SETTINGS = {"COMPOSE_PROJECT_NAME": "test", "PUBLIC_HOST": "im.example.com", "MANAGER_TOKEN": "manager", "JOIN_TOKEN": "join"}
NODES = "node1", "node2", "node3"
PROXY_TOOLS = Path(os.environ.get("PROXY_TOOLS", ROOT / "build/proxies")).resolve()
DEBIAN = Path("/usr")


def compose_config(*options, **arguments):
    return json.loads(run(TOOLS / "docker-compose", *options, "config", "--format=json", **arguments))


def proxy_service(*overrides: str) -> dict[str, Any]:
    """The proxy of a public cluster with these further files."""
    options = [word for name in ("compose.yaml", *overrides) for word in ("-f", name)]
    service: dict[str, Any] = compose_config(*options, cwd=EXAMPLE, env=SETTINGS)["services"]["nginx"]
    return service


def copy_checkout(to: Path, tree: Path = ROOT) -> Path:
    """Copies the examples with containers, without the files of a cluster that may run there."""
    for name in "cluster", "cluster-demo", "monitoring":
        if (tree / "examples" / name).exists():
            shutil.copytree(tree / "examples" / name, to / "examples" / name, dirs_exist_ok=True,
                            ignore=shutil.ignore_patterns(".env", "restic.env", "backups", "old"))
    return to


def address_of(service):
    return service["networks"]["default"]["ipv4_address"]


def program(name):
    """The program in PROXY_TOOLS, or else Debian's."""
    return shutil.which(name, path=f"{PROXY_TOOLS}/bin:{PATH}") or name


def proxy_command(service, folder, nginx=DEBIAN):
    """The setup and command that run the service's proxy on its file. `nginx` is the prefix of an installation.

    The proxy knows only the service's extra_hosts, because an engine's DNS has no name for a stopped container."""
    folder.mkdir(exist_ok=True)
    names = (re.split("[=:]", entry, maxsplit=1) for entry in service["extra_hosts"])
    (folder / "hosts").write_text("".join(f"{address} {name}\n" for name, address in names))
    setup = [["mount", "--bind", folder / "hosts", "/etc/hosts"]]
    ((config, target),) = ((volume["source"], volume["target"]) for volume in service["volumes"])
    # As in a container, the mount keeps the old file when another one takes its name.
    (folder / "mounted").mkdir(exist_ok=True)
    source, config = config, str(folder / "mounted" / Path(config).name)
    setup += [["touch", config], ["mount", "--bind", source, config]]
    if service["image"].startswith("haproxy"):
        return setup, [program("haproxy"), "-W", "-db", "-f", config]
    if service["image"].startswith("traefik"):
        return setup, [program("traefik"), *(word.replace(target, config) for word in service["command"])]
    # Debian's nginx writes below /var, and conda-forge's below the prefix that it is given, which its workers must reach.
    setup += [["mount", "-t", "tmpfs", "none", path] for path in ("/var/log/nginx", "/var/lib/nginx")]
    setup.append(["mkdir", "-p", "/var/lib/nginx/var/log/nginx", "/var/lib/nginx/var/tmp/nginx"])
    main = f"daemon off; user nobody nogroup; pid {folder}/pid; error_log stderr warn; load_module {nginx}/lib/nginx/modules/ngx_stream_module.so;"
    return setup, [nginx / "sbin/nginx", "-p", "/var/lib/nginx", "-g", main, "-c", config]


class ExampleTest(HostsTest):
    def read_example(self, folder=DEMO):
        self.project = compose_config(cwd=folder, env={} if folder == DEMO else SETTINGS)
        self.services = self.project["services"]
        self.set_names({name: address_of(service) for name, service in self.services.items()})
        self.create_network(self.addresses["nginx"])

    def start_node(self, name, program="wkim-server"):
        environment = {"HOME": self.dir / name, **self.services[name]["environment"]}
        for volume in self.services[name]["volumes"]:
            if volume["target"] == environment.get("WK_FILES_DIR"):
                environment["WK_FILES_DIR"] = self.dir / "volumes" / volume["source"]
        return self.start_host(name, [program], environment)

    def start_nodes(self, program="wkim-server"):
        self.nodes = {name: self.start_node(name, program) for name in NODES}
        self.wait_until_healthy()

    def wait_until_healthy(self):
        def healthy():
            checks = ((node, self.services[name]["healthcheck"]["test"][1:]) for name, node in self.nodes.items())
            return all(node.execute(*check) == "" for node, check in checks)

        eventually(healthy, "the health checks")

    def launch_proxy(self, name, service, nginx=DEBIAN):
        setup, command = proxy_command(service, self.dir / name, nginx)
        return self.start_host(name, command, setup=setup)

    def wait_for_proxy(self, name):
        eventually(lambda: http(f"http://{self.addresses[name]}:15001/readyz")[0] == 200, name)

    def start_proxy(self, name, service):
        proxy = self.launch_proxy(name, service)
        self.wait_for_proxy(name)
        return proxy
