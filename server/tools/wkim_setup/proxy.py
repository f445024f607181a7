"""The site for Debian's Caddy, which gets and renews the certificate by itself.

In a cluster, each machine's Caddy serves the name, sends clients to all nodes that are ready, and has a certificate of
its own. They share no storage, so none depends on a volume or on another machine. The certificate authority may put its
challenge to any machine that the name leads to, and one that does not know the answer asks the others.
"""

from __future__ import annotations

import contextlib
import re
import socket

from . import caddyfile, checks, system
from .config import API_PORT, CLIENT_API_PORT, WEBSOCKET_PORT, Config
from .plan import Plan
from .state import State

EXAMPLE = "chat.example.com {\n"

CHALLENGES = """
# Caddy answers its own challenges before it comes here. Those of the other machines are passed on, once.
@SITES@ {
    @asked header X-Wkim-Asked yes
    route {
        respond @asked 404
        route /.well-known/acme-challenge/* {
@ASK_PEERS@            respond 404
        }
        redir https://{host}{uri} 308
    }
}
"""
# After a 404, the route goes on to the next machine. For a machine that is down, this Caddy itself gives that answer.
ASK_PEER = """            reverse_proxy @PEER@:80 127.0.0.1:80 {
                lb_policy first
                lb_retries 1
                fail_duration 3s
                header_up X-Wkim-Asked yes
                @unknown status 404
                handle_response @unknown {
                    vars wkim_asked @PEER@
                }
                transport http {
                    dial_timeout 1s
                    response_header_timeout 1s
                    keepalive off
                }
            }
"""
BACKEND = """    # The HTTP API, for these addresses only. It still demands the managerToken.
    handle /api/* {
        @stranger not remote_ip @NETWORKS@
        route {
            respond @stranger "This address may not call the API. See `wkim-setup --backend`." 403
            uri strip_prefix /api
            # Caddy 2.6 can take a request to the next node, if one is down, only when its body is in memory.
            @short header_regexp Content-Length ^\\d{1,6}$
            vars @short wkim_body {http.request.body}
            # All calls of one backup have to reach the same node, and may take long.
@ROUTES@        }
    }

"""
# A node that stops loses no request on a kept connection, because none is kept.
BACKEND_ROUTE = """            reverse_proxy @PATHS@ @NODES@ {
                lb_policy @POLICY@
                lb_retries 4
                health_uri /readyz
                health_interval 1s
                health_timeout 3s
                transport http {
                    dial_timeout 1s
                    response_header_timeout @WAIT@
                    keepalive off
                }
            }
"""


def fill(template: str, **values: str) -> str:
    """A Caddyfile is indented with tabs."""
    return re.sub(r"@([A-Z_]+)@", lambda found: values[found[1].lower()], template.replace("    ", "\t"))


def upstreams(state: State, port: int) -> str:
    return " ".join(f"{host}:{port}" for host in state.hosts)


def backend(state: State) -> str:
    routes = (fill(BACKEND_ROUTE, paths=paths, nodes=upstreams(state, API_PORT), policy=policy, wait=wait)
              for paths, policy, wait in (("/cluster/backup*", "ip_hash", "24h"), ("*", "round_robin", "90s")))
    return fill(BACKEND, networks=" ".join(state.backends), routes="".join(routes)) if state.backends else ""


def site(template: str, state: State) -> str:
    names = state.names
    for port in WEBSOCKET_PORT, CLIENT_API_PORT:
        template = template.replace(f"127.0.0.1:{port}", upstreams(state, port))
    text = template.replace(EXAMPLE, f"{', '.join(names)} {{\n{backend(state)}")
    if state.nodes:
        ask_peers = "".join(fill(ASK_PEER, peer=peer) for peer in state.peers)
        text += fill(CHALLENGES, sites=", ".join(f"http://{name}" for name in names), ask_peers=ask_peers)
    return text


def choose_backends(state: State, added: list[str], removed: list[str]) -> None:
    if unknown := [network for network in removed if network not in state.backends]:
        raise system.Failure(f"{unknown[0]} is not among the back-ends, which are: {', '.join(state.backends) or 'none'}")
    if added and not state.proxy:
        raise system.Failure("--backend needs Caddy. With a proxy of your own, see docs/operations/setup.md#use-your-own-proxy")
    state.backends = [network for network in dict.fromkeys(state.backends + added) if network not in removed]


def check_api(state: State, config: Config) -> None:
    if not config.get("managerToken"):
        raise system.Failure(f"--backend needs a managerToken in {config.layout.config}, which back-ends on other machines can be given")
    needed = f"{state.address or '127.0.0.1'}:{API_PORT}"
    if config.get("httpAddr") not in (needed, f"0.0.0.0:{API_PORT}", f"[::]:{API_PORT}", f":{API_PORT}", ""):
        raise system.Failure(f"for --backend, Caddy has to reach the HTTP API. Set httpAddr to {needed} in {config.layout.config}, "
                             "and repeat the command")


def remind_of_records(plan: Plan) -> None:
    state = plan.state
    with contextlib.suppress(socket.gaierror):
        if len({entry[4][0] for entry in socket.getaddrinfo(state.name, 443, socket.AF_INET)}) == 1:
            plan.closing.append(f"{state.name} has only one address. Unless that is a load balancer's, the chat is down whenever that "
                                "machine is.\nAdd a DNS record for the public address of each machine that has joined.")


def plan_proxy(plan: Plan, config: Config) -> None:
    state = plan.state
    checks.ports_are_free([80, 443], caddyfile.SERVICE, "" if state.nodes else ", or give --no-proxy to use a proxy of your own")
    if state.backends:
        check_api(state, config)
        plan.closing.append(f"Your back-end reaches the HTTP API at https://{state.name}/api from {', '.join(state.backends)}, "
                            f"with the managerToken of {plan.layout.config}.")
    if state.nodes:
        remind_of_records(plan)
    text = site((plan.layout.share / "Caddyfile").read_text(), state)
    caddyfile.plan_caddy(plan, text.encode())
