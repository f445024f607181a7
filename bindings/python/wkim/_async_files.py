"""The calls of Node for attachments."""
import ctypes
from collections.abc import Sequence
from typing import Any

from . import _abi
from ._abi import ChannelType, Err, File, FileInfo, FileKind, Page
from ._aio import Caller
from ._calls import _each, _kind, _nothing, _page, _slices
from ._library import LIB, Error, Refused, fit, put, struct
from ._social import actor

# A file's length is unknown before it is read. Each read asks the access rule, so the parts grow.
FIRST_PART_BYTES, LARGEST_PART_BYTES = 1 << 20, 1 << 26

_files = _each(LIB.wkim_reply_file, _abi.read_file)
_infos = _each(LIB.wkim_reply_file_info, _abi.read_file_info)


def _upload(channel_id: str, channel_type: int, size: int, content_type: str, login_uid: str, for_message: bool) -> Any:
    return ctypes.byref(struct(_abi.UploadC, login_uid=put(login_uid), channel_id=put(channel_id), bytes=size,
                               channel_type=_kind(channel_type), content_type=put(content_type),
                               for_message=bool(for_message)))


class FileCalls(Caller):
    async def file_upload(self, channel_id: str, size: int, content_type: str, *, login_uid: str,
                          channel_type: int = ChannelType.PERSON, for_message: bool = False) -> File:
        """Signs one PUT of `size` bytes with that Content-Type and `If-None-Match: *`, if the user may send.

        Leave out If-None-Match if files.s3.conditionalWrites is off.

        for_message declares that a stored message will have the id, unencrypted.  Until then only the uploader gets
        links, and after a week without that message the file ends."""
        files = await self._call(_files, LIB.wkim_file_upload_with,
                                 _upload(channel_id, channel_type, size, content_type, login_uid, for_message))
        return files[0]

    async def file_links(self, channel_id: str, file_ids: Sequence[str], *, login_uid: str,
                         channel_type: int = ChannelType.PERSON, names: Sequence[str] = ()) -> list[File]:
        """Signs downloads of up to 100 files of the channel, if the user may read it.

        `names` has, for each id, the name under which browsers save the file."""
        return await self._call(_files, LIB.wkim_file_links_named, put(login_uid), put(channel_id), _kind(channel_type),
                                _slices(file_ids, "file_ids"), len(file_ids), _slices(names, "names"), len(names))

    async def file_list(self, channel_id: str, *, login_uid: str | None = None, channel_type: int = ChannelType.PERSON,
                        kind: int = FileKind.ANY, cursor: str = "", limit: int = 0) -> tuple[list[FileInfo], Page]:
        """The files of the messages that the user may see, the newest message first.  A limit of 0 means 50.

        While the page has `more`, continue with its cursor, even after a short page.  Without login_uid it lists all
        files, and a direct chat is named "a@b"."""
        return await self._call(_page(_infos), LIB.wkim_file_list, actor(login_uid), put(channel_id), _kind(channel_type),
                                kind, put(cursor), limit)

    async def file_get(self, file_id: str) -> FileInfo:
        """For the back-end: a file's FileState, and a URL until its bytes are deleted.  It asks no access rule."""
        infos = await self._call(_infos, LIB.wkim_file_get, put(file_id))
        return infos[0]

    async def file_delete(self, file_id: str) -> None:
        """Ends a file, whatever carries it.  Its bytes go within seconds.  ENOTFOUND: the file has no record."""
        await self._call(_nothing, LIB.wkim_file_delete, put(file_id))

    async def file_store(self, channel_id: str, data: bytes | bytearray | memoryview, content_type: str, *,
                         login_uid: str, channel_type: int = ChannelType.PERSON, for_message: bool = False) -> str:
        """Stores a new file in files.dir, under the rules of file_upload.  Returns its id once it is synced to the disk."""
        content = data if isinstance(data, bytes) else bytes(memoryview(data))
        file_id = ctypes.create_string_buffer(_abi.FILE_ID_BYTES)
        await self.__use_folder(LIB.wkim_file_store,
                                _upload(channel_id, channel_type, len(content), content_type, login_uid, for_message),
                                content, file_id)
        return file_id.value.decode()

    async def file_read(self, channel_id: str, file_id: str, *, login_uid: str | None = None,
                        channel_type: int = ChannelType.PERSON, offset: int = 0, size: int | None = None) -> bytes:
        """Reads a file of files.dir from `offset` on: all the rest, or at most `size` bytes.

        Raises Refused where file_links would.  Without login_uid it reads any file of the channel, or with an empty
        channel_id any file at all.  ENOTFOUND: the bytes are not there."""
        if size is not None:
            fit("size", size, ctypes.c_uint64)
        parts: list[bytes] = []
        done, part_bytes = 0, FIRST_PART_BYTES
        while True:
            wanted = part_bytes if size is None else min(part_bytes, size - done)
            part = ctypes.create_string_buffer(wanted)
            got = await self.__use_folder(LIB.wkim_file_read, actor(login_uid), put(channel_id), _kind(channel_type),
                                          put(file_id), offset + done, part, wanted)
            parts.append(ctypes.string_at(part, got))
            done += got
            if got < wanted or done == size:
                return b"".join(parts)
            part_bytes = min(4 * part_bytes, LARGEST_PART_BYTES)

    async def __use_folder(self, function: Any, *arguments: Any) -> int:
        try:
            result: int = await self._aside(self._running().call_unlocked, function, *arguments)
        except Error as error:
            if error.code == Err.EDENIED:
                raise Refused(error.code, error.text, _abi.Reason.UNKNOWN) from None
            raise
        return result
