"""The records and the bytes of attachments, on an embedded and on a remote node."""
import asyncio
import os
import time

import test_application
import wkim
import wkim.sync
from test_remote import Served
from wkim import ErrorCode, FileKind, FileState


class Files(Served):
    def config(self):
        return {**test_application.SMALL, "files.dir": self.data + "/attachments", "files.publicUrl": "https://example.com/im"}

    def code(self, call, *arguments, **named):
        with self.assertRaises(wkim.Error) as caught:
            call(*arguments, **named)
        return caught.exception.code

    def check_records(self, host, node):
        """`host` has the folder, and `node` makes the calls that also work remotely."""
        declared = node.file_upload("bob", 3, "image/png", login_uid="ann", for_message=True).file_id
        plain = node.file_upload("bob", 3, "image/png", login_uid="ann").file_id
        self.assertEqual([node.file_get(one).state for one in (declared, plain)], [FileState.DECLARED, FileState.UPLOADED])
        picture, text = (host.file_store("bob", b"abc", kind, login_uid="ann") for kind in ("image/png", "text/plain"))
        sent = node.send("bob", picture, from_uid="ann")
        node.send("bob", text, from_uid="ann")

        [first], page = node.file_list("ann", login_uid="bob", limit=1)
        [second], _ = node.file_list("ann", login_uid="bob", cursor=page.cursor)
        self.assertEqual((first.file_id, bool(page.more)), (text, True))
        self.assertEqual((second.file_id, second.content_type, second.bytes, second.from_uid, second.message_id),
                         (picture, "image/png", 3, "ann", sent.message_id))
        self.assertEqual(node.file_list("ann@bob", kind=FileKind.IMAGE)[0], [second])
        self.assertEqual(self.code(node.file_list, "ann@bob", login_uid=""), ErrorCode.EINVAL)

        sealed = node.send("bob", "encrypted", from_uid="ann", file_ids=[declared, plain]).message_id
        for version, (file_ids, state) in enumerate([(None, FileState.CARRIED), ([plain], FileState.CARRIED), ([], FileState.ENDED)]):
            node.updates("bob", login_uid="ann").edit(sealed, "again", version=version, file_ids=file_ids)
            self.assertEqual(node.file_get(plain).state, state)
        self.assertEqual(node.file_get(declared).state, FileState.ENDED)

        node.updates("bob", login_uid="ann").revoke(sent.message_id)
        self.assertRaises(wkim.Refused, host.file_read, "ann", picture, login_uid="bob")
        ended = node.file_get(picture)
        self.assertEqual((ended.state, picture in ended.url, host.file_read("", picture)), (FileState.ENDED, True, b"abc"))
        node.file_delete(picture)
        deadline = time.monotonic() + 60
        while node.file_get(picture).state == FileState.DELETING and time.monotonic() < deadline:
            time.sleep(0.05)
        self.assertEqual(self.code(host.file_read, "", picture), ErrorCode.ENOTFOUND)
        self.assertEqual(self.code(node.file_delete, picture[:-32] + "0" * 32), ErrorCode.ENOTFOUND)

    def test_an_embedded_node_lists_gets_and_deletes(self):
        node = self.enter(wkim.sync.Node(self.data, self.config()))
        self.check_records(node, node)

    def test_a_remote_node_has_the_records_but_not_the_bytes(self):
        host = self.serve({**self.config(), "tokenAuthOn": True, "clientApi.addr": "127.0.0.1:0"})
        node = self.connect()
        self.check_records(host, node)
        self.assertEqual(self.code(node.file_store, "bob", b"abc", "text/plain", login_uid="ann"), ErrorCode.EUNSUPPORTED)

    def test_a_plain_node_stores_and_reads_without_an_address(self):
        with self.assertLogs("wkim", "WARNING") as logged:
            node = self.enter(wkim.sync.Node(self.data, {**test_application.SMALL, "files.dir": self.data + "/attachments"}))
        self.assertRegex(" ".join(logged.output), "config_ignored.*files.dir.*can store and read.*signs no URLs")
        for length in 1, 1 << 20, (5 << 20) + 1:
            data = os.urandom(length)
            file_id = node.file_store("bob", bytearray(data), "video/mp4", login_uid="ann", for_message=True)
            self.assertTrue(node.file_read("bob", file_id, login_uid="ann") == data)
        for offset, size in (7, 0), (7, 2 << 20), (length - 2, 1 << 40), (length + 1, 5):
            self.assertTrue(node.file_read("ann@bob", file_id, offset=offset, size=size) == data[offset:offset + size])
        self.assertRaises(wkim.Refused, node.file_read, "ann", file_id, login_uid="bob")
        for wrong in {"login_uid": ""}, {"offset": -1}, {"size": -1}:
            self.assertEqual(self.code(node.file_read, "", file_id, **wrong), ErrorCode.EINVAL)
        self.assertEqual(self.code(node.file_store, "bob", b"", "text/plain", login_uid="ann"), ErrorCode.EINVAL)
        self.assertEqual(self.code(node.file_store, "bob", b"a", "text/plain", login_uid=""), ErrorCode.EINVAL)
        self.assertRaises(TypeError, node.file_store, "bob", 5, "text/plain", login_uid="ann")
        node.close()
        self.assertEqual(self.code(node.file_read, "", file_id), ErrorCode.ESTOPPED)

    def test_asyncio_stores_and_reads_many_at_once(self):
        async def main():
            async with wkim.Node(self.data, self.config()) as node:
                contents = [b"file %d" % i for i in range(8)]
                ids = await asyncio.gather(*(node.file_store("bob", one, "text/plain", login_uid="ann") for one in contents))
                await node.send("bob", " ".join(ids), from_uid="ann")
                self.assertEqual(await asyncio.gather(*(node.file_read("ann", one, login_uid="bob") for one in ids)), contents)
                await node.file_delete(ids[0])
                files, _ = await node.file_list("ann", login_uid="bob")
                self.assertCountEqual([file.file_id for file in files], ids[1:])
        test_application.run(main())
