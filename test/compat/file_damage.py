"""Single files of file_model.py are damaged or removed, in the folder, in its backups and in a bucket."""
import json
import pathlib
import re

from file_changes import READER, WAIT_S, Changes
from file_places import Bucket, Folder, Harm, harm_file
from releases import NEW, command, run, srv

FILE_ID = r"[0-9a-f]{32}/[0-9a-f]{32}/[0-9a-f]{32}"
OF_BYTES = [Harm.FLIP, Harm.CUT, Harm.REMOVAL]
VISITOR = "dora"


class Damage(Changes):
    def damage(self) -> None:
        if isinstance(self.place, Folder):
            self.damage_folder(self.place.path)
        elif isinstance(self.place, Bucket):
            self.damage_bucket(self.place)

    def damage_before_restore(self) -> None:
        """After the restore, the folder must have kept its copy of one file, and taken the backup's of another."""
        if not isinstance(self.place, Folder):
            return
        saved = self.saved[0]
        in_both = [name for name in saved.stored() & self.rules.stored() if saved.state(name) == "carried"]
        for root, name in zip((self.place.path, self.backup / "files"), self.chance.sample(sorted(in_both), min(2, len(in_both))), strict=False):
            harm_file(root / name, self.chance.choice(list(Harm)))
            self.rules.seen["damaged before a restore"] += 1

    def damage_folder(self, folder: pathlib.Path) -> None:
        """The backup that finds the damage prunes the only one that has the removed file."""
        self.carried_files(len(Harm) + 4)
        self.back_up()
        *in_folder, in_both, first, second, third = self.chance.sample(self.carried_files(0), len(Harm) + 4)
        unsaved = self.new_carried_file()
        # These have no message, so only their digests tell of them.
        others = [name for name, file in self.rules.files.items() if file.stored and self.rules.state(name) != "carried"]
        lost = {**dict(zip(in_folder, Harm, strict=True)), **dict.fromkeys(self.chance.sample(others, min(1, len(others))), Harm.FLIP),
                in_both: self.chance.choice(OF_BYTES), unsaved: self.chance.choice(OF_BYTES)}
        in_backup = {**dict(zip((first, second, third), self.chance.sample(list(Harm), 3), strict=True)), in_both: self.chance.choice(OF_BYTES)}
        self.steps.append(f"(folder: {lost}, backup: {in_backup})")
        for root, harms in (folder, lost), (self.backup / "files", in_backup):
            for name, harm in harms.items():
                harm_file(root / name, harm)
        named = re.findall(f"damaged attachment: ({FILE_ID})", run(NEW, "check-backup", self.backup, code=3))
        self.assertCountEqual(named, [name for name, harm in in_backup.items() if harm is not Harm.REMOVAL])

        if self.chance.random() < 0.5:
            command(NEW, self.chance.choice(self.nodes), "verify")
            self.await_losses(len(lost))
        self.back_up()
        self.await_losses(len(lost))
        self.assertEqual(self.rules.stored() - self.intact_in_backups(), {in_both, unsaved})
        self.bring_back({in_both, unsaved})
        self.rules.seen["lost and brought back"] += len(lost) - 2

    def carried_files(self, at_least: int) -> list[str]:
        names = [name for name, file in self.rules.files.items() if file.stored and self.rules.state(name) == "carried"]
        return names + [self.new_carried_file() for _ in range(at_least - len(names))]

    def new_carried_file(self, uid: str = READER) -> str:
        name = self.store(self.groups[0], uid)
        self.send(self.groups[0], uid, [name])
        return name

    def intact_in_backups(self) -> set[str]:
        return {name for name, file in self.rules.files.items()
                if any(path.read_bytes() == file.data for path in self.backup.parent.glob(f"*/files/{name}"))}

    def bring_back(self, without_copy: set[str]) -> None:
        """It runs the command that the verdict names, and accepts the losses that this one names."""
        [words] = re.findall(r"`wkim-server (restore [^`]+)`", json.dumps(self.verdict()["attachments_lost"][0]))
        said = command(NEW, self.chance.choice(self.nodes), *words.replace("BACKUPS", str(self.backup.parent)).split(), code=1)
        self.assertEqual(set(re.findall(FILE_ID, said)), without_copy, said)
        self.await_losses(len(without_copy))
        for name in without_copy:
            self.delete_by_id(name)
            self.rules.seen["lost without a copy"] += 1

    def damage_bucket(self, bucket: Bucket) -> None:
        """The node reads no object, so its verdict cannot tell.  It must keep a live file's versions, and leave none of an ended one."""
        self.ok("/channel/subscriber_add", channel_id=self.groups[0], channel_type=2, subscribers=[VISITOR])
        names = [self.new_carried_file(uid) for uid in (READER, READER, VISITOR, VISITOR)]
        for changed, removed in names[:2], names[2:]:
            bucket.write(changed, b"damaged")
            bucket.remove(removed)
        srv.wait_for(lambda: all(self.state(name) == "carried" for name in names), WAIT_S, "the records of the damaged files")
        self.back_up()
        for name in names if bucket.has_versions else []:
            self.assertIn(self.rules.files[name].data, bucket.versions(name))
        for name in names[:2]:
            self.delete_by_id(name)
        self.erase_user(VISITOR)
