"""Which files live, end and are deleted, as docs/features/attachments.md describes it.  No server is asked here."""
import collections
import dataclasses
from collections.abc import Iterable


@dataclasses.dataclass
class File:
    chat: str          # empty for an avatar
    uploader: str
    data: bytes
    kind: str
    recorded: bool     # False for an avatar from below level 10, and for one that a restore has forgotten
    declared: bool = False
    encrypted: bool = False   # Its uploader never writes the id in the clear.
    shared: bool = False      # Several messages have carried it.
    forgotten: bool = False   # A restore has lost its record.
    ended: bool = False
    erased: bool = False      # Its uploader was erased after the upload.
    stored: bool = True


@dataclasses.dataclass
class Message:
    chat: str
    sender: str
    seq: int
    named: list[str] = dataclasses.field(default_factory=list)
    carried: list[str] = dataclasses.field(default_factory=list)
    version: int = 0


class Rules:
    """The state once all that is due has happened.  `seen` counts the situations that have come up."""

    def __init__(self) -> None:
        self.files: dict[str, File] = {}
        self.messages: dict[str, Message] = {}   # only those that the history shows
        self.seen: collections.Counter[str] = collections.Counter()

    def carriers(self, file: str) -> list[str]:
        return [name for name, message in self.messages.items() if file in message.carried]

    def state(self, name: str) -> str:
        file = self.files[name]
        if not file.recorded:
            return "unrecorded"
        if file.ended:
            return "ended"
        if self.carriers(name):
            return "carried"
        return "declared" if file.declared else "uploaded"

    def refusal(self, name: str) -> str | None:
        """Of a member who asks for a link."""
        file, upload_seq = self.files[name], int(name[66:78], 16)
        if file.forgotten:
            return None if any((message.chat, message.sender) == (file.chat, file.uploader) and message.seq > upload_seq
                               and name in message.named for message in self.messages.values()) else "file_ended"
        return {"ended": "file_ended", "declared": "channel_not_accessible"}.get(self.state(name))

    def stored(self) -> set[str]:
        return {name for name, file in self.files.items() if file.stored}

    def erased(self) -> set[str]:
        return {name for name, file in self.files.items() if file.erased}

    def listed(self, chat: str) -> list[tuple[int, str]]:
        return sorted((message.seq, file) for message in self.messages.values() if message.chat == chat
                      for file in message.carried if not self.files[file].ended)

    def end(self, name: str, cause: str) -> None:
        self.seen[f"ended by {cause}"] += not self.files[name].ended
        self.files[name].ended, self.files[name].stored = True, False

    def release(self, files: Iterable[str], cause: str) -> None:
        for name in files:
            if self.carriers(name):
                self.seen["kept by another message"] += not self.files[name].ended
            else:
                self.end(name, cause)

    def admits(self, message: Message, name: str, by_backend: bool) -> bool:
        file = self.files[name]
        if file.chat != message.chat:
            situation = "named in another chat"
        elif not file.recorded:
            situation = "named without a record"
        elif file.uploader != message.sender and not by_backend:
            situation = "quoted"
        elif file.ended:
            situation = "named after its end"
        else:
            file.shared |= bool(self.carriers(name))
            self.seen["shared again" if file.shared else "carried"] += 1
            return True
        self.seen[situation] += 1
        return False

    def write(self, name: str, named: list[str], by_backend: bool) -> None:
        """The message is sent or edited, and now has these ids in the clear."""
        message = self.messages[name]
        before = message.carried
        message.carried = [file for file in named if file in before or self.admits(message, file, by_backend)]
        message.named = named
        self.release([file for file in before if file not in named], "an edit")

    def remove(self, messages: Iterable[str], cause: str) -> None:
        for name in list(messages):
            self.release(self.messages.pop(name).carried, cause)

    def erase(self, uid: str) -> None:
        for name, file in self.files.items():
            if file.uploader == uid:
                self.end(name, "an erasure")
                file.erased = True
        self.remove([name for name, message in self.messages.items() if message.sender == uid], "an erasure")

    def restore(self, saved: "Rules", with_bytes: bool) -> None:
        """Newer files lose their records, and stay until they are deleted by their id.  Deleted bytes return only if the backup has them,
        and a message carries them."""
        for name, file in self.files.items():
            if name not in saved.files:
                self.seen["forgotten by a restore"] += file.stored
                file.forgotten, file.recorded, file.ended = file.recorded, False, False
                continue
            older = saved.files[name]
            self.seen["revived by a restore"] += file.ended and not older.ended
            returns = with_bytes and saved.state(name) == "carried"
            self.files[name] = dataclasses.replace(older, stored=older.stored and (returns or file.stored))
        self.messages = saved.messages
