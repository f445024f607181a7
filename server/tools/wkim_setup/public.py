"""The last step of a command, which proves that users can reach the chat.

The test goes through this machine's own proxy first, because other machines may answer for the name. Then it goes by
name. A machine behind NAT may be unable to reach its own name, and a CDN may admit only browsers. Neither says anything
about users, so the command then ends well and says what it could not test. Any other failure by name is one for users too.
"""

from __future__ import annotations

from . import caddyfile, probe, system
from .config import CLIENT_API_PORT, OWN_PROXY, WEBSOCKET_PORT, Config
from .plan import Phase, Plan
from .probe import Route
from .state import State
from .system import Failure

SECONDS = 120
NO_CERTIFICATE = ("The name must lead to this machine, and the firewall must admit the ports 80 and 443. "
                  "`journalctl -u caddy` says whether Caddy has its certificate.")


def find_operators_proxy(state: State) -> bool:
    """Returns whether it answers now. A route that has answered stays watched, so that the verdict has its failure."""
    routes = {"name": Route(state.name), "proxy": Route(state.name, OWN_PROXY)}
    answering = {key for key, route in routes.items() if not probe.obstacle(f"{route.url}/readyz", route=route)}
    state.watched = sorted({*state.watched, *answering})
    return bool(answering)


class Test:
    def __init__(self, plan: Plan, config: Config) -> None:
        self.plan, self.config = plan, config
        self.name = Route(plan.state.name)
        self.own = Route(plan.state.name, config.get("external.proxyAddr"), checks_certificate=False)
        self.untested = ""

    def proxy_obstacle(self) -> str:
        """Caddy may still be getting its certificate, or finding out which nodes are ready."""
        try:
            probe.pass_through(self.own, self.config)
        except probe.Unreachable as error:
            return f"{error}\n{NO_CERTIFICATE}"
        except Failure as error:
            return str(error)
        # The node has started before its proxy, and `status` should not complain of that afterwards.
        problems = probe.local_api(self.config).call("/cluster/health")["reasons"]
        own = ("proxy_down", self.config.get("cluster.nodeId"))
        return "\n".join(problem["text"] for problem in problems if (problem["key"], str(problem.get("node"))) == own)

    def is_trusted(self) -> bool:
        """A public authority has reached the machine from outside before it gave that certificate."""
        route = Route(self.own.name, self.own.proxy)
        return not probe.obstacle(f"{route.url}/readyz", route=route)

    def name_obstacle(self) -> str:
        try:
            probe.pass_through(self.name, self.config)
        except (probe.Unreachable, probe.Refused) as error:
            if not self.own.proxy or not (isinstance(error, probe.Refused) or self.is_trusted()):
                return f"{error}\nThe name must lead to the proxy, and browsers must trust its certificate."
            self.untested = str(error).splitlines()[0]
        except Failure as error:
            return f"{error}\nDoes the name still lead to another server, or to a CDN that does not pass this on?"
        return ""

    def run(self) -> None:
        state, address = self.plan.state, f"https://{self.name.name}"
        if self.own.proxy:
            try:
                system.wait(f"this machine's proxy to serve {address}", SECONDS, self.proxy_obstacle)
            except Failure:
                # After a failure, Caddy waits ever longer before it asks for a certificate again. A reload ends that wait.
                if state.proxy and probe.obstacle(f"{self.own.url}/readyz", route=self.own):
                    state.stale.append(caddyfile.SERVICE)
                    state.save()
                raise
        system.wait(address, SECONDS, self.name_obstacle)
        if self.untested:
            result = (f"A message and a file have passed through this machine's proxy, but it cannot test {address} itself:\n"
                      f"  {self.untested}\nThat is usual behind NAT or a CDN. From another network, check that "
                      f"{self.name.url}/readyz answers.")
        else:
            result = f"A message and a file have passed through {address}."
        self.plan.closing.insert(0, result)


def plan_test(plan: Plan, config: Config, is_served: bool) -> None:
    state = plan.state
    if is_served:
        plan.add(Phase.FINISH, f"send a message and a file through https://{state.name}", lambda: Test(plan, config).run())
        return
    websockets, apis = (", ".join(f"{host}:{port}" for host in state.hosts) for port in (WEBSOCKET_PORT, CLIENT_API_PORT))
    plan.closing.append(f"The chat is not public yet. Let your proxy send https://{state.name}/ws to {websockets}, and "
                        f"/im/ to {apis}.\nThen run `wkim-setup` again, which tests it.")
