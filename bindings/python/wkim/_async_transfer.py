"""The calls of Node that import and export its data while it does not run."""
from typing import Any

from ._abi import Err, ImportChanges, ImportCounts
from ._aio import Caller, uninterrupted
from ._library import LIB, Error, Path, terminated
from ._transfer import Folders, OnLeftOut, OnMissing, OnProgress, Transfer, folder_list


class TransferCalls(Caller):
    def _complete_c_config(self, config: Any) -> None:
        """A node has no other source of its configuration than the dict."""

    def _require_own_data(self, what: str) -> None:
        """A remote node raises."""

    def __transfer(self, on_progress: OnProgress | None, on_left_out: OnLeftOut | None) -> Transfer:
        self._require_own_data("import or export")
        if self._native is not None:
            raise Error(Err.EBUSY, "the node runs: import and export before or after its `with`")
        return Transfer(self._values, self._complete_c_config, on_progress, on_left_out)

    async def import_bundle(self, folders: Folders, *, merge: bool = False, skip_seq: int = 0, dry_run: bool = False,
                            on_progress: OnProgress | None = None, on_left_out: OnLeftOut | None = None) -> ImportCounts:
        """Stores one bundle, or several in their order, in this node.  It must not run, and must be alone in its cluster.

        Without merge, it must have no data yet (EEXIST).  Every channel continues skip_seq sequence numbers later.  A dry run
        only reads and counts.  After a failure or a crash, the node does not start until the same import has been repeated.

        on_left_out gets the reason and the JSON of each record that is left out or replaced; by default they are logged.
        Both callbacks are plain functions, and run on another thread.  A cancellation or Ctrl-C takes effect at the end."""
        transfer = self.__transfer(on_progress, on_left_out)
        members = {**folder_list(folders), "fresh": int(not merge), "skip_seq": skip_seq}
        counts: ImportCounts = await uninterrupted(self._aside(transfer.read, LIB.wkim_import_bundle, dry_run, members))
        return counts

    async def import_continue(self, folder: Path, *, dry_run: bool = False, on_progress: OnProgress | None = None,
                              on_left_out: OnLeftOut | None = None, allow_emptying: bool = False,
                              on_missing: OnMissing | None = None) -> ImportChanges:
        """As import_bundle, for a bundle from wkim-convert with a newer export of chats that were imported before.

        Each chat gets the export's messages, members and reactions.  It loses those that the export lacks, but only where the export
        is known to be complete.  One that has been used on this node is refused whole.  A dry run reports what the import would, and
        stores nothing.

        Before anything is written, on_missing gets each chat that has something which the export lacks; by default, losses are logged.
        Without allow_emptying, the import then stops (EINVAL) if a chat would lose most of its messages, or if the export ends before
        the node's newest message."""
        transfer = self.__transfer(on_progress, on_left_out)
        members = {**folder_list(folder), "allow_emptying": int(allow_emptying)}
        changes: ImportChanges = await uninterrupted(self._aside(transfer.continue_chats, dry_run, on_missing, members))
        return changes

    async def import_v2(self, folders: Folders, *, merge: bool = False, skip_seq: int = 0, dry_run: bool = False,
                        lossy: bool = False, follow: bool = False, on_progress: OnProgress | None = None,
                        on_left_out: OnLeftOut | None = None) -> ImportCounts:
        """As import_bundle, for the data folders of WuKongIM 2, one for each node of the old cluster.

        With lossy, signs of missing data are reported and are no error.  With follow, the old server may still run: its messages are
        copied repeatedly, and the call returns after it has stopped."""
        transfer = self.__transfer(on_progress, on_left_out)
        members = {**folder_list(folders), "fresh": int(not merge), "skip_seq": skip_seq, "lossy": int(lossy), "follow": int(follow)}
        counts: ImportCounts = await uninterrupted(self._aside(transfer.read, LIB.wkim_import_v2, dry_run, members))
        return counts

    async def export_bundle(self, folder: Path | None, *, since_ms: int = 0, since_import: bool = False,
                            on_progress: OnProgress | None = None, on_left_out: OnLeftOut | None = None,
                            files: bool = True) -> ImportCounts:
        """Writes the data of this node, which must not run, as a bundle into a new or empty folder.  With None, it only counts.

        since_ms (Unix time) and since_import leave out the messages before that time, or before the end of import_v2.
        The bundle gets the attachments of files.dir, unless `files` is false.  The result's `files` says what was left out.
        The callbacks and a cancellation are as for import_bundle."""
        transfer = self.__transfer(on_progress, on_left_out)
        members = {"dir": None if folder is None else terminated(folder), "since_ms": since_ms, "since_import": int(since_import),
                   "no_files": int(not files)}
        counts: ImportCounts = await uninterrupted(self._aside(transfer.write, members))
        return counts
