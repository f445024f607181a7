"""A node that is cut off refuses requests and logins in a way that lets a proxy try another node."""
import socket
import unittest

import three
import wkproto
from cables import Cables
from three import srv

RETRY = {"X-WK-Retry": "425"}
UPGRADE = {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "A" * 22 + "=="}
USER = {"Authorization": "Bearer secret", "X-WK-Uid": "ann", "X-WK-Device-Flag": "1"}


def send(node: srv.Server, number: str, headers: dict[str, str] | None = None, query: str = "") -> tuple[int, dict]:
    return node.call("POST", "/message/send" + query, {"from_uid": "ann", "channel_id": "room", "channel_type": 2,
                                                       "client_msg_no": number, "payload": "aGk="}, headers)


def accepts(node: srv.Server, port: str) -> bool:
    try:
        socket.create_connection((node.host, node.ports[port]), 20).close()
    except ConnectionRefusedError:
        return False
    return True


class CutOff(three.Running, unittest.TestCase):
    def plan(self) -> list[srv.Server]:
        self.cluster = self.serve({"cluster": {"slotCount": 4}, "tokenAuthOn": True}, start=False)
        for node, port in zip(self.cluster.nodes, srv.free_ports(3), strict=True):
            node.ports["client"] = port
            node.options["clientApi"] = {"addr": f"127.0.0.1:{port}"}
            node.write_config()
        return self.cluster.nodes

    def test_it_refuses_until_a_link_is_back_and_stores_nothing(self) -> None:
        node, *others = self.plan()
        cables = Cables(self.cluster.nodes)
        self.addCleanup(cables.close)
        self.cluster.start()
        self.assertEqual(node.post("/user/token", {"uid": "ann", "token": "secret", "device_flag": 1})[0], 200)
        self.assertEqual(send(node, "before", RETRY)[0], 200)
        for other in others:
            cables.cut(node, other)
        srv.wait_for(lambda: not accepts(node, "tcp"), 60, "the TCP port to refuse connections")

        refusal = "the node is cut off from its cluster; nothing was done"
        for headers, status in ({}, 503), (RETRY, 425):
            for query in "", "?async=1":
                self.assertEqual(send(node, f"refused{status}{query}", headers, query),
                                 (status, {"msg": refusal, "code": "unavailable", "status": status}))
            self.assertEqual(node.call("POST", "/conversation/list", {}, USER | headers, port="client"),
                             (status, {"status": status, "code": "unavailable", "msg": refusal}))
        self.assertEqual(node.call("GET", "/", headers=UPGRADE, port="ws")[0], 503)
        for port in "http", "manager", "client", "ws":
            self.assertEqual([node.call("OPTIONS", path, port=port)[0] for path in ("/readyz", "/health", "/livez")], [503, 500, 200])
        for path in "/cluster/status", "/cluster/health", "/varz":
            self.assertEqual(node.call("GET", path, headers=RETRY)[0], 200)
        srv.eventually(lambda: self.assertEqual(send(others[0], "beside", RETRY)[0], 200))

        cables.heal()
        srv.wait_for(lambda: node.call("GET", "/readyz")[0] == 200, 120, "the node to be ready")
        self.assertTrue(accepts(node, "tcp"))
        self.cluster.wait()
        self.addCleanup(wkproto.login(node.tcp, "ann", token="secret", flag=1).close)
        stored = node.post("/channel/messagesync", {"login_uid": "ann", "enforce": False, "channel_id": "room", "channel_type": 2, "limit": 10})[1]
        self.assertEqual([m["client_msg_no"] for m in stored["messages"]], ["before", "beside"])

    def test_a_start_refuses_for_a_proxy_and_an_election_does_not(self) -> None:
        first, *later = self.plan()
        first.launch()
        srv.wait_for(lambda: accepts(first, "http"), 60, "the API port")
        self.assertEqual(send(first, "early", RETRY),
                         (425, {"msg": "the node is starting; nothing was done", "code": "unavailable", "status": 425}))
        for node in later:
            node.launch()
        self.cluster.wait()
        self.cluster.lose(self.cluster.settle().leader_of("room"))
        statuses: list[int] = []

        def stored() -> bool:
            statuses.append(send(self.cluster.up[0], "during", RETRY)[0])
            return statuses[-1] == 200
        srv.wait_for(stored, 60, "a new leader")
        self.assertNotIn(425, statuses)
