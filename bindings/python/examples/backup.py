"""Saves a node while it runs, and starts another one from the backup."""
import wkim.sync

with wkim.sync.Node("data") as node:
    node.send("bob", "before the backup", from_uid="alice")
    node.backup("saved")
    node.send("bob", "after the backup", from_uid="alice")

wkim.restore("saved", "restored")
with wkim.sync.Node("restored") as node:
    print([message.text for message in node.history("bob", login_uid="alice")])
