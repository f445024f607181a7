"""Copies that file_model.py restores beside the running cluster, on its folder or bucket.  They try to destroy every file."""
from file_changes import DAY_S, ERASE, READER, SLOTS, WAIT_S, WRITERS, Changes, Faults
from file_places import Folder
from releases import NEW, command, srv

# isort: split
import client_api
from file_store import troubles

LEASE = b"lease 120"   # The owner then renews its mark every two seconds.


class Copies(Changes):
    def rehearse(self) -> None:
        """It leaves the place as it is, although its backup has files that were deleted since."""
        copy = self.restore_beside("--rehearsal")
        self.destroy(copy)
        self.await_erasures(copy)
        self.assertEqual(self.place.kept(), self.rules.stored())
        self.rules.seen["a rehearsal"] += 1

    def copy_plainly(self) -> None:
        """Its deletions are waiting already when it learns that it is a copy."""
        copy = self.restore_beside()
        srv.wait_for(lambda: troubles(copy).keys() & {"attachments_waiting", "attachments_copy"}, WAIT_S, "the copy's look at the mark")
        self.destroy(copy)
        self.place.write("meta/owner", self.place.read("meta/owner").replace(b"lease 3600", LEASE))
        self.delete_by_id(self.store(self.groups[0], READER))   # The owner reads its mark before it deletes.
        srv.wait_for(lambda: "attachments_copy" in troubles(copy), WAIT_S, "a renewal of the mark")
        self.await_erasures(copy)
        srv.eventually(lambda: self.assertEqual(self.place.kept(), self.rules.stored()), WAIT_S)   # The owner deletes one file meanwhile.
        self.rules.seen["a plain copy"] += 1

    def restore_beside(self, *flags: str) -> srv.Server:
        """In a folder its clock is a year ahead, so time seems to have ended files too.  A bucket would refuse such a node."""
        options = {"managerToken": "manager", "files": self.nodes[0].options["files"], "cluster": {"slotCount": SLOTS},
                   "storage": {"sync": False}}
        copy: srv.Server = self.serve(options, start=False, token="manager")
        client_api.open_port(copy)
        clock = Faults(copy.root)
        clock.step_clock(365 * DAY_S if isinstance(self.place, Folder) else 0)
        copy.environment, copy.program = clock.environment, str(NEW)
        command(NEW, copy, "restore", self.backup, *flags)
        copy.start(WAIT_S)
        return copy

    def destroy(self, copy: srv.Server) -> None:
        """It recalls half of the backup's messages, deletes half of its files by their ids, and erases all writers."""
        def ask(path: str, body: object, *expected: int, port: str = "http") -> None:
            srv.eventually(lambda: self.assertIn(copy.call("POST", path, body, timeout=60, port=port)[0], expected, (path, body)), WAIT_S)

        saved = self.saved[0]
        carrying = [(name, message) for name, message in saved.messages.items() if message.carried]
        carried = [name for name in saved.files if saved.state(name) == "carried"]
        for name, message in self.chance.sample(carrying, len(carrying) // 2):   # A repeated erasure may have taken the message.
            ask("/message/revoke", {**self.at(message.chat, message.sender), "enforce": False, "message_id": name}, 200, 404)
        for name in self.chance.sample(carried, len(carried) // 2):
            ask("/file/delete", {"file_id": name}, 200)
        for uid in WRITERS:
            ask(ERASE, {"uid": uid}, 202, port="manager")

    def await_erasures(self, copy: srv.Server) -> None:
        """Their last step is the one for files.  Then the copy ends."""
        def are_done() -> bool:
            return all(copy.call("GET", f"{ERASE}?uid={uid}", timeout=60, port="manager")[1].get("state") == "done" for uid in WRITERS)
        srv.wait_for(are_done, WAIT_S, "the copy's erasures")
        self.assertEqual(copy.stop(), 0)
        self.assertEqual(self.rules.stored() - self.place.kept(), set(), "deleted by a copy")
