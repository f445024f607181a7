"""wkim-convert: what it makes of tables and Slack exports. test_convert_import.py imports the results."""

import base64
import contextlib
import gzip
import io
import json
import os
import random
import shutil
import signal
import sys
import tempfile
import unittest
import zipfile
from pathlib import Path
from unittest import mock

import server as srv

sys.path.insert(0, str(srv.ROOT / "server/tools"))
import convert

NOON = 1704196800  # 2024-01-02 12:00 UTC
HEADER = "id,time,from,to,group,text,thread\n"
CLEAN = HEADER + ('1,2024-01-02T12:00:00Z,anna,1001,,"Grüße, ""Ben""\nbis bald",\n'
                  "2,2024-01-02T12:01:00Z,anna,,team,Café?,\n3,2024-01-02T12:02:00Z,1001,,team,NULL,2\n")
PNG = b"\x89PNG\r\n\x1a\n\0\0\0\x0dIHDR\0\0\0\x03\0\0\0\x02"  # the start of a picture of 3 by 2
PEOPLE = [{"id": "U1", "name": "anna", "profile": {"real_name": "Anna Ast", "image_192": "https://example.com/a.png"}},
          {"id": "U2", "name": "ben", "is_admin": True}, {"id": "U3", "name": "cat"}]


def said(n, user="U1", text="hello", **more):
    return {"type": "message", "ts": f"{NOON + n}.000100", "user": user, "text": text, **more}


def workspace(**changes):
    return {
        "users.json": PEOPLE,
        "channels.json": [{"id": "C1", "name": "général", "creator": "U1", "members": ["U1", "U2", "U3"], "created": NOON,
                           "pins": [{"id": said(1)["ts"]}]},
                          {"id": "C2", "name": "old", "is_archived": True, "members": []}],
        "groups.json": [{"id": "G1", "name": "secret", "members": ["U1", "U2"]}],
        "mpims.json": [{"id": "G2", "name": "mpdm-anna--ben--cat-1", "members": ["U1", "U2", "U3"]}],
        "dms.json": [{"id": "D1", "members": ["U2", "U1"]}],
        "général/2024-01-02.json": [
            said(1, text="the plan", reactions=[{"name": "+1", "users": ["U2", "U3"], "count": 2}]),
            said(2, "U2", "agreed", thread_ts=said(1)["ts"]),
            {"ts": f"{NOON + 3}.0", "subtype": "bot_message", "bot_id": "B1", "username": "Builds", "text": "green"}],
        "old/2024-01-02.json": [said(4, "U3")],
        "secret/2024-01-02.json": [said(5, text="salaries"), said(6, "U3", "<@U3> has left", subtype="group_leave")],
        "mpdm-anna--ben--cat-1/2024-01-02.json": [said(7)],
        "D1/2024-01-02.json": [said(8, "U2", "psst")],
        **changes,
    }


class Converting(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="wkim-api-")
        self.addCleanup(folder.cleanup)
        self.dir = Path(folder.name)
        self.bundle = self.dir / "bundle"

    def file(self, name, content):
        (self.dir / name).parent.mkdir(parents=True, exist_ok=True)
        (self.dir / name).write_bytes(content if isinstance(content, bytes) else content.encode())
        return self.dir / name

    def convert(self, code, *words, keep=False):
        """Runs the tool in this process, which saves a start of Python for each case."""
        if not keep:
            shutil.rmtree(self.bundle, ignore_errors=True)
        output = io.StringIO()
        with mock.patch.object(sys, "argv", ["wkim-convert", *map(str, words), "--out", str(self.bundle)]), \
                mock.patch.object(os, "umask"), mock.patch.object(signal, "signal"), \
                contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
            status = convert.main()
        self.assertEqual(status, code, output.getvalue())
        if code == 2 and not keep:
            self.assertEqual(list(self.bundle.glob("*")), [])
        return output.getvalue()

    def table(self, code, content, *words):
        return self.convert(code, "table", self.file("messages.csv", content), "--writers-are-members", *words)

    def members(self, group):
        return [member["uid"] for member in self.records("member") if member["channel_id"] == group]

    def zipped(self, files, prefix=""):
        with zipfile.ZipFile(self.dir / "export.zip", "w", zipfile.ZIP_DEFLATED) as archive:
            for name, content in files.items():
                archive.writestr(prefix + name, content if isinstance(content, str) else json.dumps(content))
        return self.dir / "export.zip"

    def records(self, kind=None):
        with gzip.open(self.bundle / "records.jsonl.gz") as lines:
            return [record for record in map(json.loads, lines) if kind in (None, record["t"])]

    def payloads(self):
        return [json.loads(base64.b64decode(message["payload"])) for message in self.records("message")]

    def texts(self):
        return [payload["content"] for payload in self.payloads()]


class Tables(Converting):
    def test_writers_become_members_only_on_request(self):
        messages = self.file("messages.csv", CLEAN)
        for words in (), ("--lossy",), ("--dry-run",), ("--groups", self.file("groups.csv", "group,name\nteam,Team\n")):
            self.assertRegex(self.convert(2, "table", messages, *words), "'team' are unknown.*--members.*--writers-are-members")
        self.convert(0, "table", messages, "--members", self.file("members.csv", "group,uid\nteam,anna\n"))
        self.assertEqual(self.members("team"), ["anna"])
        others = self.file("members.csv", "group,uid\nother,anna\n")
        self.assertIn("so it gets no members: 'team'", self.convert(1, "table", messages, "--members", others))
        self.assertEqual(self.members("team"), [])
        for code, words in (0, ()), (1, ("--members", others)):
            self.table(code, CLEAN, *words)
            self.assertEqual(self.members("team"), ["1001", "anna"])
        self.convert(0, "table", self.file("direct.csv", f"time,from,to,text\n{NOON},anna,ben,hi\n"))

    def test_saved_forms_give_the_same_bundle(self):
        self.table(0, CLEAN)
        self.assertEqual(self.texts(), ['Grüße, "Ben"\nbis bald', "Café?", "NULL"])
        clean = self.records()
        objects = [{"ID": 1, "time": NOON, "from": "anna", "to": 1001, "text": 'Grüße, "Ben"\nbis bald'},
                   {"id": 2.0, "time": (NOON + 60) * 1000, "from": "anna", "group": "team", "to": None, "text": "Café?"},
                   {"id": "3", "time": NOON + 120.0, "from": 1001, "group": "team", "text": "NULL", "thread": 2}]
        forms = {
            "marked": "\ufeff" + CLEAN,
            **{repr(mark): CLEAN.replace(",", mark).replace("e" + mark + " ", "e, ") for mark in ";\t|"},
            "windows": CLEAN.replace("\n", "\r\n"),
            "title": "sep=,\nChats, from January\n,,,\n\n" + CLEAN.replace("\n2,", "\n,,,,,,\n\n2,"),
            "capitals": CLEAN.replace(HEADER, HEADER.upper().replace("FROM", '"From "')),
            "joined": CLEAN.replace("\n2,", "\n" + HEADER + "2,"),
            "nulls": CLEAN.replace(",,team", ",NULL,team").replace("?,\n", "?,\\N\n"),
            "numbers": CLEAN.replace("anna,1001", 'anna,"1,001"').replace("Z,1001", "Z,1.001E+03").replace(",2\n", ",2.0\n"),
            "lines": "\n\n".join(map(json.dumps, objects)),
            "array": "[" + ",\n".join(map(json.dumps, reversed(objects))) + "]",
        }
        for name, content in forms.items():
            with self.subTest(name):
                self.table(0, content)
                self.assertEqual(self.records(), clean)

    def test_a_table_in_any_usual_encoding_is_read_right_or_refused_with_the_option(self):
        wide = "Grüße, 表示 🙂"
        cases = [(option, mark, encoding, wide) for family in ("utf-16", "utf-32") for encoding in (family + "-le", family + "-be")
                 for option, mark in ((family, "\ufeff"), (encoding, "\ufeff"), (encoding, ""))]
        cases += [("utf-16-le", "", "utf-16-le", "ASCII alone"), ("gb18030", "\ufeff", "gb18030", wide)]
        cases += [(encoding, "", encoding, text) for encoding, text in (
            ("cp1252", "ação – 5 €"), ("latin-1", "Søren går på café"), ("cp1250", "Děkuji za zprávu"), ("cp1251", "Привет, мир"),
            ("cp1254", "Yarın görüşürüz"), ("mac-roman", "Très bien"), ("gbk", "今天下午三点开会"), ("gb18030", wide),
            ("big5", "許功蓋今天開會"), ("shift_jis", "ソフトの表示、ポスト"), ("cp932", "①こんにちは"), ("euc-kr", "오늘 오후"))]
        cases += [("utf-8", mark, "utf-8", wide) for mark in ("", "\ufeff")]
        for option, mark, encoding, text in cases:
            forms = {"commas": (f'"time",from,to,text\r\n{NOON},a,b,x\r\n{NOON + 1},a,b,"{text}"\r\n', 3),
                     "tabs": (f"time\tfrom\tto\ttext\r\n{NOON}\ta\tb\tx\r\n{NOON + 1}\ta\tb\t{text}\r\n", 3),
                     "json": ("\n".join(json.dumps({"time": NOON + n, "from": "a", "to": "b", "text": one}, ensure_ascii=False)
                                        for n, one in enumerate(("x", text))), 2)}
            for name, (form, line) in forms.items():
                with self.subTest(encoding=encoding, option=option, mark=mark, form=name):
                    content = (mark + form).encode(encoding)
                    self.table(0, content, "--encoding", option)
                    self.assertEqual(self.texts(), ["x", text])
                    if encoding == "utf-8":
                        self.table(0, content)
                        self.assertEqual(self.texts(), ["x", text])
                        continue
                    place = 1 if mark or encoding.startswith("utf") else line
                    self.assertRegex(self.table(2, content), rf"messages.csv, line {place}, is not UTF-8 text.*"
                                     '"Unicode Text" needs --encoding utf-16.*"CSV" needs the code page.*--encoding cp1252')

    def test_a_wrong_encoding_is_refused_with_the_cause(self):
        for content, option, cause in (
                *((CLEAN.encode(), name, "is valid UTF-8") for name in ("cp1252", "gb18030", "utf-16", "utf-16-le")),
                (f"id,time,from,to,text\n1,{NOON},a,b,x\n".encode("utf-8-sig"), "cp1252", "is valid UTF-8"),
                (CLEAN.encode("utf-16"), "cp1252", "line 1, is not cp1252"), (CLEAN.encode("utf-32"), "utf-16", "line 1, is not utf-16"),
                (CLEAN.encode("utf-16-le"), "utf-16", "line 1, is not utf-16.*utf-16-le"),
                (CLEAN.encode("utf-16-be"), "utf-16-le", "(is not|really) utf-16-le"),
                (CLEAN.encode("utf-16")[:-1], "utf-16", "line 5, is not utf-16"), (CLEAN.encode("cp1252"), "gbk", "line 2, is not gbk"),
                (CLEAN, "ansi", "--encoding ansi is unknown"), (CLEAN, "hex", "--encoding hex is unknown")):
            with self.subTest(option=option, cause=cause):
                self.assertRegex(self.table(2, content, "--encoding", option), cause)

    def test_lossy_leaves_out_the_rows_that_are_not_in_the_encoding(self):
        damaged = CLEAN.encode().replace(b"NULL", b"\xff")
        self.assertIn("line 5, is not UTF-8", self.table(2, damaged))
        self.assertRegex(self.table(1, damaged, "--lossy"), "the row is not UTF-8.*--encoding.*line 5")
        self.assertEqual(self.texts(), ['Grüße, "Ben"\nbis bald', "Café?"])
        for encoding in "utf-16", "utf-16-le":
            self.assertIn("line 1, is not UTF-8", self.table(2, CLEAN.encode(encoding), "--lossy"))

    def test_each_table_has_its_own_encoding(self):
        for name, content in (("users", "uid,name\nanna,Änne\n"), ("groups", "group,name\nteam,Büro\n"),
                              ("members", "group,uid\nteam,jörg\nteam,anna\nteam,1001\n"), ("uids", "id,uid\nanna,änne\n1001,ben\n")):
            with self.subTest(name):
                given, option = (f"--{name}", self.file("other.csv", content)), f"--{name}-encoding"
                self.table(0, CLEAN, *given)
                clean = self.records()
                self.table(0, CLEAN.encode("cp1252"), "--encoding", "cp1252", *given)
                self.assertEqual(self.records(), clean)
                self.file("other.csv", content.encode("cp1252"))
                self.assertRegex(self.table(2, CLEAN.encode("cp1252"), "--encoding", "cp1252", *given),
                                 f"other.csv, line 2, is not UTF-8.* with {option}")
                self.table(0, CLEAN, *given, option, "cp1252")
                self.assertEqual(self.records(), clean)
                self.assertIn(f"--{name}, which is not given", self.table(2, CLEAN, option, "cp1252"))
        words = "slack", self.zipped(workspace()), "--uids", self.file("uids.csv", "id,uid\nU1,änne\nU2,b\nU3,c\nB1,d\n".encode("utf-16"))
        self.assertIn("--uids-encoding utf-16", self.convert(2, *words))
        for option in "--encoding", "--uids-encoding":
            self.convert(0, *words, option, "utf-16")
            self.assertIn("änne", {message["from_uid"] for message in self.records("message")})

    def test_a_database_format_is_read_right_or_asked_for(self):
        """The rows are as PostgreSQL 15, MariaDB 10.11 and SQLite 3.40 write them."""
        tabs, quotes = "time\tfrom\tto\ttext\tthread\n", '"time","from","to","text","thread"\n'
        for format_name, content, text in (
                ("escaped", tabs + "@\ta\tb\tone\\ntwo\\tC:\\\\new\\r\t\\N\n", "one\ntwo\tC:\\new\r"),
                ("escaped", tabs + "@\ta\tb\twin\r\\ndows\tNULL\n", "win\r\ndows"),
                ("escaped", tabs + "@\ta\tb\tone\\\ntwo\\\tends\\\\\t\\N\n", "one\ntwo\tends\\"),
                ("escaped", tabs + '@\ta\tb\t"Hello" he said\tNULL\n', '"Hello" he said'),
                ("escaped", quotes + '"@","a","b","one\\\ntwo, \\"3\\"",\\N\n', 'one\ntwo, "3"'),
                ("plain", 'time|from|to|text\n@|a|b|"Hello"\n', '"Hello"'),
                ("csv", tabs + "@\ta\tb\tC:\\new\t\n", "C:\\new"),
                (None, tabs + "@\ta\tb\tC:\\Users\\new\t\n", "C:\\Users\\new"),
                (None, tabs + '@\ta\tb\t"say ""hi"""\t\n', 'say "hi"'),
                (None, (tabs + '@\ta\tb\t"Hello, Ben"\t\n').replace("\n", "\r\n"), "Hello, Ben"),
                (None, quotes + '"@","a","b","C:\\new",""\n', "C:\\new"),
                (None, 'time,from,to,text\n@,a,b,"make \\\nall"\n', "make \\\nall")):
            with self.subTest(content):
                content = content.replace("@", str(NOON))
                if format_name:
                    self.assertRegex(self.table(2, content), f"(?s)line 2, can be read in more than one way.*--format {format_name}")
                self.table(0, content, *(("--format", format_name) if format_name else ()))
                self.assertEqual(self.texts(), [text])
        for content, reason in ((f" time | from | to | text\n------+------+----+-----\n {NOON} | a | b | x\n", "for a terminal"),
                                (f"time|from|to|text|thread\n{NOON}|a|b|x|y|\n", "not as many cells"),
                                (f"{NOON}\ta\tb\tx\n", "must name its columns")):
            self.assertIn(reason, self.table(2, content))
        self.assertIn("the same for no text", self.table(1, tabs + f"{NOON}\ta\tb\tNULL\t\n", "--format", "escaped"))

    def test_the_types_of_mongoexport(self):
        rows = [{"_id": {"$oid": "a1"}, "time": {"$date": "2024-01-02T12:00:00.25Z"}, "from": {"$oid": "ff"}, "group": "g", "text": "x"},
                {"_id": {"$oid": "a2"}, "time": {"$date": {"$numberLong": f"{NOON + 1}000"}}, "from": {"$numberInt": "7"},
                 "group": "g", "text": "y", "thread": {"$oid": "a1"}}]
        self.table(0, "\n".join(map(json.dumps, rows)))
        self.assertEqual([(m["timestamp_ms"] - NOON * 1000, m["from_uid"], m.get("topic")) for m in self.records("message")],
                         [(250, "ff", None), (1000, "7", "re:1")])

    def test_files_become_messages_of_their_own(self):
        jpeg = b"\xff\xd8\xff\xe1\0\x0c\x01\x12\0\x03\0\0\0\x01\0\x06\xff\xc0\0\x11\x08\0\x02\0\x03"
        webp = b"RIFF\0\0\0\0WEBPVP8X" + bytes(8) + b"\x02\0\0\x01\0\0"
        for name, content in {"a/1": PNG, "2.jpg": jpeg, "3": webp, "4": b"GIF89a\x03\0\x02\0", "5.pdf": b"%PDF", "6": b""}.items():
            self.file("files/" + name, content)
        header = "id,time,from,group,text,file,file_name\n"
        rows = [f"{n},{NOON},a,g,{cells}\n" for n, cells in enumerate(("look,a\\1,cat.png", ",2.jpg,", ",3,", ",4,", ",5.pdf,", ",6,"))]
        output = self.table(1, header + "".join(rows), "--files", self.dir / "files")
        self.assertRegex(output, r"(?s)attached: 5 files.*only its name is carried: '6' in line 7")
        self.assertEqual([(p["type"], p.get("content") or p["name"], p.get("width"), p.get("height")) for p in self.payloads()],
                         [(1, "look", None, None), (2, "cat.png", 3, 2), (2, "2.jpg", 2, 3), (2, "3", 3, 2), (2, "4", 3, 2),
                          (8, "5.pdf", None, None), (1, "6", None, None)])
        files = sorted(self.records("file"), key=lambda file: file["seq"])
        self.assertEqual([file["file_id"] for file in files], [p["url"] for p in self.payloads() if "url" in p])
        self.assertEqual([file["content_type"] for file in files], ["image/png", "image/jpeg", "image/webp", "image/gif", "application/pdf"])
        self.assertEqual((self.bundle / "files" / files[0]["sha256"]).read_bytes(), PNG)
        (self.dir / "files/link").symlink_to(self.file("secret", "x"))
        for path in "../secret", "link", self.dir / "secret":
            self.assertIn("outside the folder", self.table(2, header + f"1,{NOON},a,g,,{path},\n", "--files", self.dir / "files"))
        self.assertIn("not a folder", self.table(2, CLEAN, "--files", self.dir / "secret"))
        self.assertIn("no message has a file", self.table(1, CLEAN, "--files", self.dir / "files"))

    def test_times(self):
        for time, *words in (
                [NOON], [NOON * 1000], [NOON * 10**6], ["1,704,196,800"], ["1.7041968E9"], ["2024-01-02T13:00:00.000+01:00"],
                ["2024-01-02 20:00:00+08"], ["20240102T120000Z"], ["2024-01-02 12:00 UTC"], ["Tue, 02 Jan 2024 12:00:00 GMT"],
                ["2024-01-02 13:00", "--zone", "Europe/Berlin"], ["2024/1/2 20:00", "--zone", "+08:00"],
                ["2024年1月2日 20:00", "--zone", "Asia/Shanghai"], ["02.01.2024 12:00", "--zone", "UTC"],
                ["1/2/24 7:00 AM", "--zone=-05:00", "--dates", "mdy"], ["02/01/2024 12:00 pm", "--zone", "UTC", "--dates", "dmy"],
                ["2024-01-02 13:00:00 +0100 CET"], ["2024-01-02T13:00+01:00[Europe/Berlin]"],
                ["2024-01-02T12:00Z", "--zone", "Asia/Shanghai"]):
            with self.subTest(time):
                self.table(0, f'time,from,to,text\n"{time}",a,b,x\n', *words)
                self.assertEqual(self.records("message")[0]["timestamp_ms"], NOON * 1000)
        self.assertRegex(self.table(1, "time,from,to,text\n2024-10-27 02:30,a,b,x\n", "--zone", "Europe/Berlin"),
                         "change of the clocks.*line 2")
        self.assertIn("--zone Mars is unknown", self.table(2, CLEAN, "--zone", "Mars"))

    def test_a_bad_row_is_refused_with_its_line_or_counted(self):
        for row, reason in (
                ("4,01/02/2024 10:00Z,a,b,,x,", "ambiguous"), ("4,2024-01-02 10:00,a,b,,x,", "--zone"),
                ("4,2024-02-30T10:00Z,a,b,,x,", "no such date"), ("4,45293.5,a,b,,x,", "neither ISO"),
                ("4,1.70419E+12,a,b,,x,", "rounded"), ("4,9999999999,a,b,,x,", "future"), ("4,,a,b,,x,", "time is empty"),
                (f"4,{NOON},1.2E+17,b,,x,", "rounded"), (f"4,{NOON},a@example.com,b,,x,", "--uids"),
                (f"4,{NOON},a,,#team,x,", "group's id"), (f"4,{NOON},a,b,team,x,", "both to and group"),
                (f"4,{NOON},a,,,x,", "neither to nor group"), (f"4,{NOON},a,b,,one, two, three,", "more cells"),
                (f"4,{NOON},a,b,,{'x' * 10**6},", "more than 1000000 bytes")):
            with self.subTest(reason):
                self.assertRegex(self.table(2, CLEAN + row), reason + ".*line 6")
                self.assertRegex(self.table(1, CLEAN + row, "--lossy"), f"read: 4 .*\ncarried: 3 .*\nleft out: 1 .*\n.*{reason}")
        for content, reason in ((CLEAN + f'4,{NOON},a,b,,"open\n' + CLEAN, "line 6: the row is not valid CSV"), ("", "empty"),
                                (HEADER, "no message"), ("time,sender,to,text\n", "lacks: from"), ("PK\3\4", "spreadsheet"),
                                ("time,from,to,text,Text\n", "same name"), ("[\n {\n", "JSON Lines"),
                                (f"time,from,to,payload\n{NOON},a,b,plain words\n", "neither a JSON object nor base64")):
            self.assertIn(reason, self.table(2, content, "--lossy"))

    def test_the_order_of_rows_does_not_matter(self):
        rows = [f"{n},{NOON - 10**9 + n // 7 * 10**7},u{n % 3},,g{n % 2},m{n},{n - 10 if n > 10 else ''}\n" for n in range(1, 300)]
        self.table(0, HEADER + "".join(rows))
        ordered, messages = self.records(), self.records("message")
        self.assertEqual(self.texts(), [f"m{n}" for start in (2, 1) for n in range(start, 300, 2)])
        self.assertTrue(all(m.get("topic", "re:0") == f"re:{max(m['seq'] - 5, 0)}" for m in messages))
        self.assertEqual(len({m["message_id"] for m in messages if int(m["message_id"]) > 0}), 299)
        random.Random(1).shuffle(rows)
        self.assertIn("2, because it repeats", self.table(0, HEADER + "".join(rows + rows[:2])))
        self.assertEqual(self.records(), ordered)

    def test_doubts_are_carried_with_a_warning(self):
        output = self.table(1, CLEAN + f"3,{NOON},Anna,,team,other,9\n4,{NOON},anna,,team,,\n5,{NOON},anna,,??,lost,\n")
        for warning in "question marks", "have the same id", "its root is no earlier", "'Anna' and 'anna'", "neither text nor payload: line 7":
            self.assertIn(warning, output)
        self.assertEqual(len(self.texts()), 5)

    def test_a_repeat_of_any_message_with_that_id_is_left_out(self):
        output = self.table(1, HEADER + "".join(f"1,{NOON},anna,,team,{text},\n" for text in "abbab"))
        self.assertIn("3, because it repeats", output)
        self.assertEqual(self.texts(), ["a", "b"])

    def test_mapped_ids_never_join_two_people(self):
        self.assertIn("keeps the old id: '1001'", self.table(0, CLEAN, "--uids", self.file("uids.csv", "id;uid\nanna;a-1\n1001;\n")))
        self.assertEqual({m["from_uid"] for m in self.records("message")}, {"a-1", "1001"})
        self.assertIn("another user's uid", self.table(2, CLEAN, "--uids", self.file("uids.csv", "id,uid\nanna,1001\n")))
        self.assertIn("no user is in", self.table(1, CLEAN, "--uids", self.file("uids.csv", "id,uid\nzoe,z\n")))
        self.assertIn("several ids", self.table(1, CLEAN, "--uids", self.file("uids.csv", "id,uid\nanna,a\n1001,a\n")))
        self.assertIn("two uids", self.table(2, CLEAN, "--uids", self.file("uids.csv", "id,uid\nanna,a\nanna,b\n")))
        owners = self.file("members.csv", "group,uid,role\nteam,a,owner\nteam,b,Owner\n")
        self.assertIn("more than one owner", self.table(2, CLEAN, "--members", owners))

    def test_a_dry_run_counts_and_a_bundle_is_never_replaced(self):
        self.assertIn("carried: 3 messages, 2 chats", self.table(0, CLEAN, "--dry-run"))
        self.assertFalse(self.bundle.exists())
        self.table(0, CLEAN)
        self.assertIn("not empty", self.convert(2, "table", self.dir / "messages.csv", keep=True))
        self.assertEqual(len(self.texts()), 3)


class Slack(Converting):
    def test_a_folder_and_its_archives_give_the_same_bundle(self):
        self.assertIn("carried: 8 messages, 5 chats", self.convert(0, "slack", self.zipped(workspace())))
        expected = self.records()
        self.convert(0, "slack", self.zipped({**workspace(), "__MACOSX/D1/._2024-01-02.json": "junk", "org_users.json": "null"}, "Our export/"))
        self.assertEqual(self.records(), expected)
        for name, content in workspace().items():
            self.file("export/" + name.replace("é", "e\u0301"), json.dumps(content))
        self.convert(0, "slack", self.dir / "export")
        self.assertEqual(self.records(), expected)

    def test_markup_becomes_plain_text(self):
        section = {"type": "section", "text": {"type": "mrkdwn", "text": "*Done* by <@U2>"}}

        def cell(text, kind="rich_text"):
            return {"type": kind, "elements": [{"type": "text", "text": text}]}
        cases = [
            ({"text": "<@U1> <@U9|guest> <!here> <!subteam^S1|@devs> <#C1> <#G1>"}, "@Anna Ast @guest @here @devs #général #G1"),
            ({"text": "*bold* _it_ ~no~ *_both_* snake_case_name 2*3*4 __init__"}, "bold it ~no~ both snake_case_name 2*3*4 __init__"),
            ({"text": "`*x*` ```\na &lt; b &amp;amp; _c_\n``` &lt;@U1&gt;"}, "*x* a < b &amp; _c_ <@U1>"),
            ({"text": "*<https://example.com/_a_?b=1&amp;c=2|docs>* <http://example.com|example.com> <mailto:a@b.c|a@b.c>"},
             "docs (https://example.com/_a_?b=1&c=2) example.com a@b.c"),
            ({"text": ":tada: :+1::skin-tone-3: :rocket: :our_logo: 10:30:45"}, "🎉 👍🏼 🚀 :our_logo: 10:30:45"),
            ({"text": "", "files": [{"name": "a.pdf", "url_private": "https://example.com/a.pdf?t=xoxe-1-2"}, {"mode": "tombstone"}]},
             "a.pdf (https://example.com/a.pdf)\n(a file that Slack no longer has)"),
            ({"text": "", "attachments": [{"title": "Build 7", "fields": [{"title": "State", "value": "*red*"}]}]},
             "Build 7\nState: red"),
            ({"text": "Done", "blocks": [section]}, "Done by @ben"),
            ({"text": "Sums *now*", "blocks": [{"type": "rich_text", "elements": [cell("Sums now", "rich_text_section")]},
                                              {"type": "table", "rows": [[cell("a"), cell("b")], [cell("1"), cell("2")]]}]},
             "Sums now\na | b\n1 | 2"),
            ({"text": "added an app: <https://example.com/services/B7|github>", "subtype": "bot_add"},
             "@Anna Ast added an app: github (https://example.com/services/B7)"),
        ]
        files = {name: content for name, content in workspace().items() if "/" not in name}
        files["D1/2024-01-02.json"] = [said(n, **message) for n, (message, _) in enumerate(cases)]
        self.convert(0, "slack", self.zipped(files))
        self.assertEqual(self.texts(), [text for _, text in cases])
        self.assertIn(("B7", "github"), [(profile["channel_id"], profile["name"]) for profile in self.records("profile")])

    def test_every_message_is_accounted_for(self):
        odd = [said(20, subtype="message_deleted", original=said(9, text="regretted")), said(21, text=""), {"text": "no time"}, 7,
               said(8, "U2", "psst"), said(22, reactions=[{"name": f"e{n}", "users": ["U2"], "count": 2} for n in range(11)]),
               *(said(30 + n, pinned_to=["D1"]) for n in range(21))]
        files = workspace(**{"D1/2024-01-03.json": odd, "stray/2024-01-02.json": [said(1)]})
        output = self.convert(1, "slack", self.zipped(files))
        for part in ("read: 36 messages", "carried: 30 messages", "12 reactions, 21 pins", "left out: 6", "2, because it has no valid time",
                     "belongs to no chat", "a pin is left out", "exceeds the server's limits", "does not say whose"):
            self.assertIn(part, output)
        self.assertNotIn("regretted", self.texts())
        broken = self.zipped(workspace(**{"old/2024-01-03.json": "[{"}))
        self.assertRegex(self.convert(2, "slack", broken), "not valid JSON.*old/2024-01-03.json")
        self.assertIn("carried: 8 messages", self.convert(1, "slack", broken, "--lossy"))

    def test_files_edits_and_replies_to_the_channel(self):
        picture, sheet = {"id": "F1", "name": "cat.png"}, {"id": "F2", "name": "channels.json", "mimetype": "application/json"}
        gone = {"id": "F3", "name": "gone.pdf", "permalink": "https://example.com/F3"}
        files = {name: content for name, content in workspace().items() if "/" not in name}
        files["D1/2024-01-02.json"] = [
            said(1, text="two", files=[picture, sheet], edited={"ts": f"{NOON + 9}.5"}),
            said(2, text="", files=[picture], reactions=[{"name": "+1", "users": ["U2"]}]),
            said(3, text="all", subtype="thread_broadcast", thread_ts=said(2)["ts"]),
            said(4, text="see", attachments=[{"is_share": True, "from_url": "x", "files": [gone]}, {"from_url": "y", "text": "preview"}])]
        for name, content in files.items():
            self.file("export/" + name, json.dumps(content))
        self.file("export/D1/attachments/F1-cat.png", PNG)
        self.file("export/__uploads/F2/channels.json", '[{"id": "G1", "name": "secret", "members": ["U3"]}]')
        output = self.convert(1, "slack", self.dir / "export", "--files", self.dir / "export")
        for part in "attached: 3 files", "added: 3 messages", "'gone.pdf' in message 4", "not carried: the preview of a link":
            self.assertIn(part, output)
        self.assertEqual([(p.get("content") or p["name"], m.get("topic"), m.get("updated_ms"))
                          for p, m in zip(self.payloads(), self.records("message"), strict=False)],
                         [("two", None, (NOON + 9) * 1000 + 500), ("cat.png", None, None), ("channels.json", None, None),
                          ("cat.png", None, None), ("all", None, None), ("all", "re:4", None),
                          ("see\ngone.pdf (https://example.com/F3)", None, None)])
        self.assertEqual([reaction["seq"] for reaction in self.records("reaction")], [4])
        self.assertRegex(self.convert(0, "slack", self.dir / "export"), r"not carried: the content of a file.*\(4 in all\)")

    def test_a_comment_on_a_file_does_not_repeat_it(self) -> None:
        picture = {"id": "F1", "name": "cat.png", "permalink": "https://example.com/F1"}
        files = {name: content for name, content in workspace().items() if "/" not in name}
        comment = {"text": "on <https://example.com/F1|cat.png>: nice", "subtype": "file_comment", "file": picture}
        files["D1/2024-01-02.json"] = [said(1, text="", subtype="file_share", file=picture), said(2, **comment)]
        files["mpdm-anna--ben--cat-1/2024-01-02.json"] = [said(3, **comment)]  # the only trace of the file in this chat
        self.file("downloads/__uploads/F1/cat.png", PNG)
        self.convert(0, "slack", self.zipped(files), "--files", self.dir / "downloads")
        self.assertCountEqual([payload.get("content") or payload["name"] for payload in self.payloads()],
                              ["cat.png", "on cat.png (https://example.com/F1): nice"] * 2)

    def test_admins_stand_in_for_a_deactivated_owner(self):
        files = workspace(**{"users.json": [{**PEOPLE[0], "deleted": True}, *PEOPLE[1:]], "canvases.json": [{"title": "Plan"}]})
        files["channels.json"].append({"id": "C3", "name": "left", "creator": "U1", "members": ["U1", "U3"], "topic": {"value": "x"}})
        output = self.convert(0, "slack", self.zipped(files))
        for part in "no admin of the workspace is a member: 'left'", "has no owner", "a canvas: 'Plan'", "topic or description: 'left'":
            self.assertIn(part, output)
        roles = {group["channel_id"]: base64.b64decode(group["value"]) for group in self.records("group")}
        self.assertIn(b"U1\x03\0\0\x02U2\x02", roles["C1"])

    def test_guests_and_those_who_left_are_no_members_of_an_archived_channel(self):
        export = self.zipped(workspace(**{
            "users.json": [*PEOPLE, {"id": "U4", "is_restricted": True}, {"id": "U5", "deleted": True}],
            "old/2024-01-02.json": [said(20, "U2", subtype="channel_leave"), *(said(10 + n, f"U{n}") for n in range(1, 7)),
                                    said(21, "U3", subtype="channel_leave"), said(22, "U3", subtype="channel_join")]}))
        self.convert(0, "slack", export)
        self.assertEqual(self.members("C2"), ["U1", "U3"])
        self.convert(0, "slack", export, "--writers-are-members")
        self.assertEqual(self.members("C2"), [f"U{n}" for n in range(1, 7)])

    def test_two_exports_never_add_up_their_members(self):
        later = workspace(**{"groups.json": [{"id": "G1", "name": "secret", "members": ["U1"]}],
                             "secret/2024-01-02.json": [said(50, text="about Ben")]})
        for folders, code in (("spring/", "winter/"), 2), (("teams/a/", "teams/b/"), 0):
            both = {folder + name: content for folder, files in zip(folders, (workspace(), later), strict=False) for name, content in files.items()}
            self.assertEqual("two exports" in self.convert(code, "slack", self.zipped(both)), code == 2)
            if code:
                self.convert(1, "slack", self.zipped(both), "--lossy")
                self.assertNotIn("about Ben", self.texts())

    def test_a_private_channel_never_lands_in_a_public_one(self):
        files = workspace()
        files["channels.json"].append({"id": "C3", "name": "secret", "members": ["U3"]})
        self.assertIn("one may be private", self.convert(1, "slack", self.zipped(files)))
        self.assertNotIn("salaries", self.texts())

    def test_unsafe_archives_are_refused(self):
        for name in "../out.json", "/etc/out.json", "a/../../out.txt", "..\\out.json", "C:\\out.json":
            self.assertIn("outside itself", self.convert(2, "slack", self.zipped(workspace(**{name: []}))))
        with mock.patch("wkim_convert.slack_export.FILE_BYTES_MAX", 1 << 20):
            self.assertIn("unpacks to 4 MiB", self.convert(2, "slack", self.zipped(workspace(padding=" " * (4 << 20)))))
            large = {"old/2024-01-03.json": [random.Random(1).randbytes(600000).hex()]}
            self.assertIn("limit of 1 MiB for a file", self.convert(2, "slack", self.zipped(workspace(**large))))
        self.file("export/channels.json", "[]")
        (self.dir / "export" / "general").symlink_to(self.dir)
        self.assertIn("has a link", self.convert(2, "slack", self.dir / "export"))
        self.assertIn("no Slack export", self.convert(2, "slack", self.zipped({"a.json": []})))
        self.assertIn("complete ZIP file", self.convert(2, "slack", self.file("cut.zip", self.zipped(workspace()).read_bytes()[:500])))


if __name__ == "__main__":
    unittest.main()
