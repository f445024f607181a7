"""Signed URLs: names and stability for a bucket and a folder; late joiners, forms of the endpoint and credentials for a bucket.
No request goes to a bucket."""
import calendar
import email.message
import json
import signal
import subprocess
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import parse_qsl, urlsplit

import server as srv
from client_api import FILES
from updates import User

HIDDEN = (403, "channel_not_accessible")


def query(url):
    return dict(parse_qsl(urlsplit(url).query))


def upload(user):
    return user.ok("/file/upload", size=1, content_type="a/b")


def unrecorded(user):
    """The id of a file from before feature level 8."""
    return upload(user)["file_id"][:-8] + "0" * 8


def link(user, file, **more):
    return user.ok("/file/links", file_ids=[file], **more)["links"][0]


def check_config(**s3):
    settings = [word for key, value in {**FILES["s3"], **s3}.items() for word in ("--set", f"files.s3.{key}={value}")]
    done = subprocess.run([srv.PROGRAM, "check-config", *settings], capture_output=True, text=True, check=False)
    return done.returncode != 0, "\n".join(line for line in (done.stdout + done.stderr).splitlines() if "files.s3" in line)


class Attachments(srv.Running):
    def start(self, expire="15m", **s3):
        self.server = self.serve({"files": {"linkExpire": expire, **self.files(**s3)},
                                  "cluster": {"slotCount": 1}, "storage": {"sync": False}})
        ann = User(self.server, "ann")
        ann.ok("/channel", subscribers=["ann", "bob"], history="joined")
        return ann

    def test_a_name_stays_text_in_the_header(self):
        ann = self.start()
        file = upload(ann)["file_id"]
        same = ["季度 报告.xlsx", "تقرير.pdf", "👩‍💻.png", 'a"; filename="b.exe', "100%25 'a'&b=c+d#.txt", "𠀀" * 256]
        changed = {"a\r\nSet-Cookie: b\0\x85": "a__Set-Cookie: b__", "../..\\x": ".._.._x", "a\u202egnp.exe": "a_gnp.exe"}
        for name, saved in {**dict(zip(same, same, strict=True)), **changed}.items():
            header = query(link(ann, file, names=[name])["url"])["response-content-disposition"]
            self.assertRegex(header, r"""\Aattachment; filename="[-.~ 0-9A-Z_a-z]+"; filename\*=UTF-8''[-.~%0-9A-Z_a-z]+\Z""")
            parsed = email.message.Message()
            parsed["Content-Disposition"] = "attachment; " + header.split("; ")[2]
            self.assertEqual(parsed.get_filename(), saved)
        links = ann.ok("/file/links", file_ids=[file, file], names=["", "a b.txt"])["links"]
        self.assertEqual([query(each["url"])["response-content-disposition"] for each in links],
                         ["attachment", "attachment; filename=\"a b.txt\"; filename*=UTF-8''a%20b.txt"])
        for names, cause in (["a", "b"], "one entry for each"), (["a" * 1025], "at most 1024 bytes"):
            status, answer = ann.post("/file/links", file_ids=[file], names=names)
            self.assertTrue(status == 400 and cause in answer["msg"], answer)

    def test_links_are_stable_and_valid_for_at_least_link_expire(self):
        for expire, period in (900, 450), (604000, 800), (604800, 1):
            ann = self.start(f"{expire}s")
            put, before = upload(ann), int(time.time())
            get = link(ann, put["file_id"])
            signed = query(get["url"])
            date = calendar.timegm(time.strptime(signed["X-Amz-Date"], "%Y%m%dT%H%M%SZ"))
            self.assertEqual((date % period, date + int(signed["X-Amz-Expires"])), (0, get["expires_at"]))
            self.assertTrue(date <= time.time() and before + expire <= get["expires_at"] <= date + 604800, get)
            self.assertEqual(query(put["url"])["X-Amz-Expires"], str(expire))
        ann, bob = self.start(), User(self.start().server, "bob")
        file = upload(ann)["file_id"]
        srv.eventually(lambda: self.assertEqual(link(ann, file), link(bob, file)))


class Bucket(Attachments, unittest.TestCase):
    def files(self, **s3):
        return {"s3": {**FILES["s3"], **s3}}

    def test_a_late_joiner_gets_no_link_to_the_file_of_a_hidden_message(self):
        self.check_late_joiner(lambda user: upload(user)["file_id"])

    def test_that_holds_for_older_files_too(self):
        self.check_late_joiner(unrecorded)

    def check_late_joiner(self, new_file):
        ann = self.start()
        bob, cleo = User(self.server, "bob"), User(self.server, "cleo")
        ann.send("before the uploads")
        hidden, resent, slow, picture = (new_file(ann) for _ in range(4))
        released = hidden[:66] + "6f1d0c4be2a94f0c8d7b3a5e9c210f47"  # 0.3.0 drew all of the last part.
        for file in hidden, resent, released:
            ann.send(json.dumps({"type": 8, "url": file}).replace("/", "\\/"))
        ann.ok("/channel/subscriber_add", subscribers=["cleo"])
        self.assertEqual(cleo.refusal("/file/links", file_ids=[resent]), HIDDEN)
        later = new_file(ann)
        for user, file in (ann, slow), (ann, later), (ann, resent), (bob, hidden), (cleo, hidden):
            user.send(file, enforce=True)
        cleo.ok("/file/links", file_ids=[slow, later, resent, picture, released])
        status, answer = cleo.post("/file/links", file_ids=[later, hidden])
        self.assertEqual((status, answer["msg"]), (403, "file_ids[1] is from before the user joined"))
        bob.ok("/conversations/delete", uid="bob")
        self.assertEqual(bob.refusal("/file/links", file_ids=[hidden]), HIDDEN)

        ann.ok("/channel/info", history="all")
        link(cleo, hidden)
        ann.ok("/channel/info", history="joined")
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(bob.send, ["more than are searched"] * 1000))
        self.assertEqual(cleo.refusal("/file/links", file_ids=[hidden]), HIDDEN)
        ann.send(hidden)
        cleo.ok("/file/links", file_ids=[hidden, resent])

    def test_a_recall_does_not_open_a_hidden_file(self):
        ann = self.start()
        cleo = User(self.server, "cleo")
        file = unrecorded(ann)
        ann.ok("/message/revoke", message_id=ann.send(file))
        ann.ok("/channel/subscriber_add", subscribers=["cleo"])
        self.assertEqual(cleo.refusal("/file/links", file_ids=[file]), HIDDEN)
        ann.ok("/message/revoke", message_id=ann.send("something else"))
        self.assertEqual(cleo.refusal("/file/links", file_ids=[file]), HIDDEN)
        ann.send(file)
        link(cleo, file)

    def test_made_up_ids_cannot_make_a_request_read_without_end(self):
        ann, cleo = self.start(), User(self.server, "cleo")
        file = unrecorded(ann)
        for _ in range(10):
            ann.send("x" * 20000)
        ann.ok("/channel/subscriber_add", subscribers=["cleo"])
        cleo.ok("/file/links", file_ids=[file] * 50)
        self.assertEqual(cleo.refusal("/file/links", file_ids=[file] * 100), HIDDEN)

    def test_a_doubtful_endpoint_is_reported(self):
        for s3, refused, text in (({"publicUrl": "https://chat.s3.example.com"}, False, "pathStyle: false"),
                                  ({"publicUrl": "https://example.com/chat/s3"}, False, "added again"),
                                  ({"publicUrl": "http://[::1]:9000", "pathStyle": "false"}, False, "an IP address"),
                                  ({"proxyStripsPath": "true"}, False, "no path prefix"),
                                  ({"sessionToken": "a b"}, True, "a space"),
                                  *(({"publicUrl": "https://example.com" + path}, True, "[/path]")
                                    for path in ("//", "/a//b", "/a/../b", "/a?b", "/%41", "/#"))):
            failed, output = check_config(**s3)
            self.assertTrue(failed == refused and text in output, (s3, output))
        for s3 in ({"publicUrl": "https://chat.example.com/chat"}, {"publicUrl": "https://chats.example.com/"},
                   {"publicUrl": "https://chat.s3.example.com", "pathStyle": "false"},
                   {"publicUrl": "https://example.com/s3/", "proxyStripsPath": "true"}):
            self.assertEqual(check_config(**s3), (False, ""))

    def test_conditional_writes_can_be_switched_off(self):
        put = upload(self.start(conditionalWrites=False))
        self.assertEqual((put["headers"], query(put["url"])["X-Amz-SignedHeaders"]),
                         ({"Content-Type": "a/b"}, "content-length;content-type;host"))

    def test_credentials_reload_together_and_only_for_the_same_bucket(self):
        ann = self.start(accessKey="0", sessionToken="0")
        file = upload(ann)["file_id"]

        def credentials():
            signed = [query(each["url"]) for each in (upload(ann), link(ann, file))]
            return [(each["X-Amz-Credential"].split("/")[0], each.get("X-Amz-Security-Token")) for each in signed]

        def reload(**s3):
            self.server.options["files"]["s3"].update(s3)
            self.server.write_config()
            self.server.process.send_signal(signal.SIGHUP)

        for name in "123":
            reload(accessKey=name, secretKey=name, sessionToken=name)
            srv.eventually(lambda name=name: self.assertEqual(credentials(), [(name, name)] * 2))
        old = link(ann, file)["url"]
        reload(secretKey="another", sessionToken="")
        srv.eventually(lambda: self.assertEqual(credentials(), [("3", None)] * 2))
        self.assertNotEqual(link(ann, file)["url"], old)
        reload(bucket="other", accessKey="4")
        srv.wait_for(lambda: "files.s3.accessKey" in (self.server.root / "logs/warn.log").read_text())
        self.assertEqual(credentials(), [("3", None)] * 2)


class Folder(Attachments, unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-files-"))

    def files(self):
        return {"dir": self.folder, "publicUrl": "https://example.com/im"}


if __name__ == "__main__":
    unittest.main()
