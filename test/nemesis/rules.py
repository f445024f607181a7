"""The rules of the random operator.

lost:      An acknowledged message that any node's folder still has is readable.
undone:    A message that was deleted, or a member who was removed, does not come back.
unlisted:  With its next message, a chat is in the conversation list of each of its members.
promise:   When `status` says that n nodes may fail, any n can be killed, and every slot serves.
split:     There are never two clusters.
unready:   And while a majority serves, some node is ready.
"""
import base64
import contextlib
import http.client
import itertools
import pathlib
import random
import time
import zlib
from collections.abc import Iterable

from installation import PATIENCE_S, Installation, Node, Violation, each

FAILOVER_S = 60     # far above an election, also on a busy machine
LISTS_S = 30        # the rows of other slots are written in the background
UNREADY_S = 3       # the nodes need a moment to hear that trouble has ended


def one_per_slot(site: Installation, stem: str) -> list[str]:
    return [next(name for i in itertools.count() if zlib.crc32((name := f"{stem}{i}").encode()) % site.slots == slot)
            for slot in range(site.slots)]


class Book:
    """The acknowledged messages that the cluster owes. Each slot has one room."""

    def __init__(self, site: Installation):
        self.site, self.owed = site, [set() for _ in range(site.slots)]
        self.rooms, self.groups, self.teams, self.users = (one_per_slot(site, stem) for stem in ("room", "group", "team", "user"))
        self.taken_back: set[str] = set()   # names of messages and members

    def send(self, node: Node, slot: int, size: int = 300, timeout: float = 10) -> bool:
        name = random.randbytes(10).hex()
        status, _ = node.ask("/message/send", {"from_uid": "ann", "channel_id": self.rooms[slot], "channel_type": 2,
                                               "client_msg_no": name, "payload": base64.b64encode(random.randbytes(size)).decode()},
                             timeout)
        if status == 200:
            self.owed[slot].add(name)
        return status == 200

    def serves(self, node: Node, timeout: float = 10) -> bool:
        """Whether this node stores a message in every slot."""
        return all(self.send(node, slot, timeout=timeout) for slot in range(len(self.rooms)))

    def write(self, count: int = 1, size: int = 300, slots: Iterable[int] = ()):
        for slot in list(slots or range(len(self.rooms))) * count:
            self.site.until(lambda slot=slot: self.send(random.choice([n for n in self.site.nodes if n.alive()]), slot, size),
                            f"slot {slot} to take a message")

    def must(self, path: str, body: dict | None = None) -> object:
        def answer():
            node = random.choice([n for n in self.site.nodes if n.alive()])
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, document = node.call("GET" if body is None else "POST", path, body)
                return status == 200 and [document]
            return None
        return self.site.until(answer, path)[0]

    def grant(self) -> str:
        """Gives each slot a message and a member with a new name, for take_back within the same step."""
        name = random.randbytes(10).hex()
        for room, group in zip(self.rooms, self.groups, strict=True):
            self.must("/message/send", {"from_uid": "ann", "channel_id": room, "channel_type": 2, "client_msg_no": name,
                                        "payload": base64.b64encode(random.randbytes(8000)).decode()})
            self.must("/channel/subscriber_add", {"channel_id": group, "channel_type": 2, "subscribers": ["ann", name]})
        return name

    def take_back(self, name: str):
        for room, group in zip(self.rooms, self.groups, strict=True):
            self.must("/message/delete", {"channel_id": room, "channel_type": 2, "client_msg_nos": [name]})
            self.must("/channel/subscriber_remove", {"channel_id": group, "channel_type": 2, "subscribers": [name]})
        self.taken_back.add(name)

    def begin_chats(self):
        """Every slot gets a user and a team of all users, and each user gets a chat with ann."""
        for team in self.teams:
            self.must("/channel/subscriber_add", {"channel_id": team, "channel_type": 2, "subscribers": self.users})
        self.write_to_chats()

    def write_to_chats(self):
        for channel, kind in [(team, 2) for team in self.teams] + [(user, 1) for user in self.users]:
            self.must("/message/send", {"from_uid": "ann", "channel_id": channel, "channel_type": kind, "payload": "aGk=",
                                        "header": {"red_dot": 1}})

    def check_lists(self):
        """A team that has lost its own slot has no members."""
        members = {team: str(self.must(f"/channel/subscribers?channel_id={team}&channel_type=2")) for team in self.teams}
        expected = {user: {"ann", *(team for team in self.teams if f"'{user}'" in members[team])} for user in self.users}
        expected["ann"] = set(self.users)
        self.write_to_chats()

        def missing() -> dict[str, set[str]]:
            lists = {user: self.must("/conversation/sync", {"uid": user, "msg_count": 1, "enforce": False}) for user in expected}
            listed = {user: {chat["channel_id"] for chat in chats if chat["unread"] or user == "ann"} for user, chats in lists.items()}
            return {user: chats - listed[user] for user, chats in expected.items() if chats - listed[user]}
        if not self.site.within(LISTS_S, lambda: not missing()):
            raise Violation(f"unlisted: these users lack chats with unread messages: {missing()}")

    def copy(self) -> list[set[str]]:
        return [set(names) for names in self.owed]

    def holders(self) -> list[list[Node]]:
        """Waits until every replica has all that was acknowledged, and returns the nodes of each slot."""
        def equal():
            views = {node: node.view() for node in self.site.nodes}
            if not all(view and not view["waits"] for view in views.values()):
                return None
            copies = [{node: view["slots"][slot]["applied"] for node, view in views.items() if "applied" in view["slots"][slot]}
                      for slot in range(len(self.rooms))]
            return all(len(set(applied.values())) == 1 for applied in copies) and [list(applied) for applied in copies]
        return self.site.until(equal, "the replicas to catch up")

    def write_off(self, holders: list[list[Node]], hurt: list[Node], intact_tables: Iterable[pathlib.Path] = ()):
        """Of a slot whose copies were all hurt, only the messages in their intact tables are still owed."""
        kept = b"".join(table.read_bytes() for table in intact_tables)
        for slot, nodes in enumerate(holders):
            if set(nodes) <= set(hurt):
                before, self.owed[slot] = len(self.owed[slot]), {name for name in self.owed[slot] if name.encode() in kept}
                self.site.say(f"  slot {slot} has no whole copy: {len(self.owed[slot])} of {before} messages are left")

    def keep_those_of(self, survivors: list[Node], holders: list[list[Node]], applied: list[set[str]]):
        """Only these nodes are left. They have what all holders had applied earlier, and what is in their logs."""
        log = b"".join(path.read_bytes() for node in survivors for path in (node.data / "log").iterdir())
        for slot, nodes in enumerate(holders):
            kept = applied[slot] | {name for name in self.owed[slot] if name.encode() in log}
            self.owed[slot] = kept if set(nodes) & set(survivors) else set()

    def read(self, node: Node, slot: int) -> set[str] | None:
        status, page = node.ask("/channel/messagesync", {"login_uid": "ann", "enforce": False, "channel_id": self.rooms[slot], "channel_type": 2,
                                                         "start_message_seq": 1, "pull_mode": 1, "limit": 10000}, 20)
        if status != 200:
            return None
        assert not page.get("more"), "a room's history no longer fits one page"
        return {message["client_msg_no"] for message in page["messages"]}

    def check(self):
        node = self.site.any()
        for slot, owed in enumerate(self.owed):
            found, = self.site.until(lambda slot=slot: (names := self.read(node, slot)) is not None and [names],
                                     f"the history of slot {slot}")
            if owed - found:
                raise Violation(f"lost: {len(owed - found)} of {len(owed)} messages of slot {slot} are missing on {node}")
            if found & self.taken_back:
                raise Violation(f"undone: {len(found & self.taken_back)} deleted messages of slot {slot} are back")
            members = str(self.must(f"/channel/subscribers?channel_id={self.groups[slot]}&channel_type=2")) if self.taken_back else ""
            if any(name in members for name in self.taken_back):
                raise Violation(f"undone: a removed member of slot {slot} is back")


def check_one_cluster(views: dict[Node, dict]):
    clusters = {node: view["cluster_id"] for node, view in views.items() if view.get("ready") and view["cluster_id"]}
    if len(set(clusters.values())) > 1:
        raise Violation(f"split: these nodes serve different clusters: {clusters}")


def promised(node: Node) -> int:
    """How many nodes may fail. Where the replicas allow it, an exit code of 0 promises one."""
    figures = node.view().get("replication", {})
    if figures.get("survives_nodes") == 0 and figures["per_slot"] >= 3 and node.run("status").returncode == 0:
        figures = node.view().get("replication", {})    # it may have changed meanwhile
        return max(figures.get("survives_nodes", 0), node.run("status").returncode == 0)
    return figures.get("survives_nodes", 0)


def check_promise(site: Installation, book: Book, weak: Iterable[Node] = ()):
    """Kills as many nodes as may fail. It spares the `weak` ones if it can, since that is the harder case."""
    order = site.rng.sample(site.nodes, len(site.nodes))
    asked = site.any()
    victims = sorted(order, key=lambda node: node in weak)[:promised(asked)]
    for node in victims:
        node.kill()
    if not victims:
        return
    site.say(f"  {asked} says that {len(victims)} may fail: killed {victims}")
    left = site.others(*victims)
    if not site.within(FAILOVER_S, lambda: any(book.serves(node) for node in left)):
        raise Violation(f"promise: {asked} said that {len(victims)} may fail, but without {victims} not every slot serves")
    check_readiness(site, book)
    for node in victims:
        node.launch(*node.flags)


def check_readiness(site: Installation, book: Book, seconds: float = PATIENCE_S):
    """Returns once a node is ready, or after so many seconds in which the nodes do not serve either."""
    since = None

    def some_ready():
        nonlocal since
        running = [node for node in site.nodes if node.alive()]
        if any(each(Node.is_ready, running)):
            return True
        if since and time.monotonic() > since + UNREADY_S:
            reasons = {node: node.ask("/readyz")[1].get("reason") for node in running}
            if all(reasons.values()) and book.serves(running[0], 2):
                raise Violation(f"unready: a majority has served for {UNREADY_S} s, and no node is ready: {reasons}")
        serving = sum(each(lambda node: book.serves(node, 2), running))
        since = (since or time.monotonic()) if 2 * serving > len(site.nodes) else None
        return False
    site.within(seconds, some_ready)
