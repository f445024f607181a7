"""A server that sees 16 cores: its threads, and what they do together."""
import base64
import collections
import concurrent.futures
import http.client
import itertools
import os
import pathlib
import subprocess
import tempfile
import unittest

import server as srv
import wkproto

LOAD = os.environ.get("WKIM_LOAD", srv.ROOT / "build" / "wkload")
LARGE_HOST = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
long __sysconf(int);
long sysconf(int name)
{
    return name == _SC_NPROCESSORS_ONLN ? 16 : name == _SC_PHYS_PAGES ? 8 << 20 : __sysconf(name);
}
int sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set)
{
    for (size_t i = 0; i < size; i++)
        ((char *)set)[i] = i < 2 ? 0xff : 0;
    return 0;
}
FILE *fopen(const char *path, const char *mode)
{
    FILE *(*next)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen");
    return next(strcmp(path, "/proc/self/cgroup") ? path : "/dev/null", mode);
}
"""


def threads(server):
    """By role: how often each of its threads has been woken."""
    found = collections.defaultdict(list)
    for path in sorted(pathlib.Path(f"/proc/{server.process.pid}/task").glob("*/status")):
        status = dict(line.split(":", 1) for line in path.read_text().splitlines())
        found[status["Name"].strip().rstrip("-0123456789")].append(int(status["voluntary_ctxt_switches"]))
    return found


class ManyCores(srv.Running, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        shim = f"{folder.name}/host.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-o", shim, "-"], input=LARGE_HOST, text=True, check=True)
        cls.certificate = srv.certificate(pathlib.Path(folder.name))
        cls.environment = {"LD_PRELOAD": shim}

    def large(self, options=None):
        return self.serve(options, wss=self.certificate, environment=self.environment, pinned=False)

    def expect_threads(self, server, **counts):
        srv.eventually(lambda: self.assertEqual({role: len(threads(server)["wk-" + role]) for role in counts}, counts))

    def test_every_thread_takes_part_and_messages_keep_their_order(self):
        server = self.large({"disableEncryption": False, "wsCompression": True})
        self.expect_threads(server, shard=15, stream=8, handshake=8, http=4, store=15)
        before = threads(server)
        for listener, load in ("ws", "pairs --pairs 40 --size 20000 --window 4"), ("wss", "groups --members 4"):
            done = subprocess.run([LOAD, *load.split(), f"--{listener}", f"127.0.0.1:{server.ports[listener]}",
                                   "--http", server.base, "--warmup", "0", "--duration", "0.5", "--drain", "60",
                                   "--verify", "all"], capture_output=True, text=True, timeout=200)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

        def worked(role):
            return sum(now > then for now, then in zip(threads(server)[role], before[role], strict=True))

        if srv.TIMED:   # on a busy host, a thread that is awake may take the work of the others
            self.assertEqual((worked("wk-stream"), worked("wk-handshake")), (8, 8))
            srv.eventually(lambda: self.assertGreater(worked("wk-store"), 4))

    def test_settings_override_the_cores(self):
        server = self.large({"limits": {"shards": 5, "wsThreads": 3, "maxHttpMemory": "320MiB"},
                             "storage": {"writeThreads": 2}, "cluster": {"slotCount": 70}})
        self.expect_threads(server, shard=5, stream=3, handshake=3, http=2, store=2)
        uids = [f"u{i}" for i in range(200)]
        for uid in uids:
            self.addCleanup(wkproto.login(server.tcp, uid).close)
        self.assertCountEqual([row["uid"] for row in server.call("GET", "/connz?limit=500")[1]["connections"]], uids)

    def test_acknowledged_messages_survive_kills_and_other_thread_counts(self):
        server = self.large({"storage": {"memtableSize": "1MiB"}})  # flushes fall between the writes
        numbers, stored = itertools.count(), []

        def payload(number):
            return base64.b64encode(b"%08d" % number * 500).decode()

        def send_until_killed():
            for number in numbers:
                try:
                    status, _ = server.post("/message/send", {
                        "from_uid": "a", "channel_id": f"u{number % 40}", "channel_type": 1,
                        "client_msg_no": str(number), "payload": payload(number)})
                except (OSError, http.client.HTTPException):
                    return
                if status == 200:
                    stored.append(number)

        for shards, goal in (7, 600), (1, 1200):
            with concurrent.futures.ThreadPoolExecutor(12) as pool:
                senders = [pool.submit(send_until_killed) for _ in range(12)]
                try:
                    srv.wait_for(lambda goal=goal: len(stored) >= goal, 120)
                finally:
                    server.kill()
            for sender in senders:
                sender.result()
            server.options["limits"] = {"shards": shards}
            server.write_config()
            server.start()
        found = {}
        for user in range(40):
            messages = server.post("/channel/messagesync", {"login_uid": "a", "channel_id": f"u{user}",
                                                            "channel_type": 1, "limit": 1000})[1]["messages"]
            self.assertEqual([m["message_seq"] for m in messages], list(range(1, len(messages) + 1)))
            for message in messages:
                self.assertNotIn(message["client_msg_no"], found)
                found[message["client_msg_no"]] = message["payload"]
        self.assertEqual([number for number in stored if found.get(str(number)) != payload(number)], [])


if __name__ == "__main__":
    unittest.main()
