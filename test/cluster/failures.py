"""Ways to break running nodes. Each function may return one that repairs the damage."""
import errno
import os
import random
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable

import gray
import three
from cables import Cables
from three import srv

# isort: split
sys.path.append(str(three.ROOT / "test/fault"))
import load
import wkproto

MESSAGE = {"from_uid": "ann", "channel_id": "bob", "channel_type": 1, "payload": "aGk=", "wait": 1}


def command(node, *words):
    return subprocess.run([srv.PROGRAM, *words, "-c", node.config], text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, timeout=120, check=False)


def configure(node, options):
    node.options = srv.merged(node.options, options)
    node.write_config()


def certify(folder, seconds):
    """Writes a certificate that expires after so many seconds, and returns its configuration."""
    (folder / "index").write_text("")
    (folder / "ca.cnf").write_text("[ca]\ndefault_ca=own\n[own]\ndatabase=index\nserial=serial\nnew_certs_dir=.\n"
                                   "default_md=sha256\npolicy=any\n[any]\ncommonName=supplied\n")
    end = time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + seconds))
    for words in ("req -newkey ed25519 -nodes -subj /CN=test -keyout key.pem -out csr",
                  f"ca -batch -config ca.cnf -rand_serial -selfsign -keyfile key.pem -in csr -out cert.pem -enddate {end}"):
        subprocess.run(["openssl", *words.split()], cwd=folder, check=True, capture_output=True)
    return {"certFile": str(folder / "cert.pem"), "keyFile": str(folder / "key.pem")}


def faults(node):
    control = load.Faults(node.root)
    node.environment = control.environment
    return control


def small_disks(site):
    """Gives every node a disk of 400 MiB, and returns a function that leaves so many MiB of each free."""
    for node in site.nodes:
        disk = node.root / "data"
        disk.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=400m", "none", disk], check=False).returncode:
            site.skipTest("mounting a small disk needs root")
        site.addCleanup(subprocess.run, ["umount", disk], check=True)
        site.addCleanup(node.stop)
        configure(node, {"storage": {**load.OPTIONS["storage"], "reserve": "16MiB"}})

    def leave(mebibytes, nodes=site.nodes):
        for disk in (node.root / "data" for node in nodes):
            (disk / "filler").unlink(missing_ok=True)
            size = shutil.disk_usage(disk).free - (mebibytes << 20)
            subprocess.run(["fallocate", "-l", str(size), disk / "filler"], check=True)
    return leave


def kill_last(site):
    site.start()
    site.nodes[-1].kill()
    return site.nodes[-1].launch


def kill_two(site):
    site.start()
    for node in site.nodes[-2:]:
        node.kill()
    return lambda: [node.launch() for node in site.nodes[-2:]]


def kill_two_that_share_a_slot(site):
    """A survivor that restarts during the outage has to become ready, too."""
    site.start()
    ids = site.nodes[0].call("GET", "/cluster/status")[1]["slots"][0]["replicas"][:2]
    site.nodes.sort(key=lambda node: node.options["cluster"]["nodeId"] in ids)
    for node in site.nodes[-3:]:
        node.kill()
    restarted = site.nodes[-3]
    restarted.launch()

    def serves_in_part():
        status, answer = site.readyz(restarted)
        site.assertEqual(status, 200, answer)
        site.assertEqual((answer["faults"][0]["first_slot"], answer["faults"][0]["code"]), (0, "ENOLEADER"))
        site.assertEqual(restarted.call("GET", "/health")[0], 500)
        slots = restarted.call("GET", "/cluster/status")[1]["slots"]
        site.assertTrue(site.logs_in(restarted, next(uid for uid in load.ROOMS if slots[load.slot_of(uid)]["leader"])))
    srv.eventually(serves_in_part, 50)
    return lambda: [node.launch() for node in site.nodes[-2:]]


def freeze(site):
    site.start()
    process = site.nodes[-1].process
    process.send_signal(signal.SIGSTOP)
    site.addCleanup(process.send_signal, signal.SIGCONT)
    return lambda: process.send_signal(signal.SIGCONT)


def cabled(site):
    cables = Cables(site.nodes)
    site.addCleanup(cables.close)
    site.start()
    return cables


def lose_link_one_way(site):
    """The controller's leader is one end. Users on both ends get messages from every slot."""
    cables = cabled(site)
    controller = gray.status(site.nodes[0])["controller"]
    site.nodes.sort(key=lambda node: gray.node_id(node) != controller)
    ends = site.nodes[:2]
    clients = [wkproto.login(node.tcp, f"user{i}") for i, node in enumerate(ends)]
    for client in clients:
        site.addCleanup(client.close)
    cables.lose(*ends)
    srv.eventually(lambda: gray.check_links(site.nodes, [ends]), 60)
    gray.check_served(site.nodes)
    for room in load.ROOMS:
        ends[0].post("/channel", {"channel_id": room, "channel_type": 2, "subscribers": ["user0", "user1"]})
        load.post_message(ends[1], room, room.encode())
        for client in clients:
            site.assertTrue(client.wait("RECV", payload=room.encode()), client.kept)
    site.assertEqual(gray.status(ends[0])["replication"]["survives_nodes"], 0 if len(site.nodes) == 3 else 1)
    return cables.heal


def start_without_a_link(site):
    """Both ends restart: a node must be able to return through a relay. Creating the cluster needs all links."""
    cables = Cables(site.nodes)
    site.addCleanup(cables.close)
    ends = site.nodes[:2]
    site.cluster.start()
    cables.cut(*ends)
    for node in ends:
        node.kill()
        node.start(three.READY_S)
    srv.eventually(lambda: gray.check_links(site.nodes, [ends]), 60)
    gray.check_served(site.nodes)
    return cables.heal


def form_a_chain(site):
    """Each of four nodes reaches only its neighbours, and each slot has a single replica."""
    cables = cabled(site)
    a, b, c, d = site.nodes
    broken = [(a, c), (a, d), (b, d)]
    for pair in broken:
        cables.cut(*pair)
    srv.eventually(lambda: gray.check_links(site.nodes, broken), 60)
    gray.check_served([b, c])
    return cables.heal


def lose_disk(site):
    repair = kill_last(site)
    shutil.rmtree(site.nodes[-1].root / "data")
    return repair


def return_far_behind(site):
    first, _, last = site.nodes
    control = faults(last)
    kill_last(site)
    for _ in range(400):
        srv.eventually(lambda: site.assertEqual(first.post("/message/send", MESSAGE)[0], 200))
    for node in site.nodes[:2]:
        node.process.send_signal(signal.SIGSTOP)
    try:
        last.launch()
        srv.eventually(lambda: site.readyz(last))
        control.set("log", "sync", delay_ms=600_000)
        site.addCleanup(control.end)
    finally:
        for node in site.nodes[:2]:
            node.process.send_signal(signal.SIGCONT)
    srv.eventually(lambda: site.assertEqual(site.readyz(last)[1].get("reason"), "is catching up"), 60)
    return control.end


def start_alone(site):
    site.nodes[0].launch()
    return lambda: [node.launch() for node in site.nodes[1:]]


def start_on_old_copy(site):
    site.start()
    node = site.nodes[-1]
    node.stop()
    shutil.copytree(node.root / "data", node.root / "copy")
    node.launch()
    site.await_healthy()
    node.stop()
    shutil.rmtree(node.root / "data")
    (node.root / "copy").rename(node.root / "data")
    node.launch()
    site.asked = node


def form_two_clusters(site):
    first, *others = site.nodes
    listed = first.options["cluster"].pop("initNodes")
    first.write_config()
    first.start().post("/message/send", MESSAGE)
    first.stop()
    configure(first, {"cluster": {"initNodes": listed}})
    for node in others:
        node.launch()
    srv.eventually(lambda: site.assertEqual(command(others[0], "proceed", "--yes").returncode, 0), 60)
    site.cluster.wait()
    first.launch()


def replace_founder(site):
    """It starts empty while the others are down. Only those with its join token can stop it."""
    first, *others = site.nodes
    for node in site.nodes:
        del node.options["cluster"]["initNodes"]
        configure(node, {"cluster": {"joinToken": "ours", "serverAddr": f"{node.host}:{node.ports['cluster']}"}})
    for node in others:
        configure(node, {"cluster": {"seed": [first.options["cluster"]["serverAddr"]]}})
    site.cluster.start()
    site.cluster.settle()

    def health():
        return first.call("GET", "/cluster/health")[1]
    srv.eventually(lambda: site.assertEqual([(r["key"], r.get("node")) for r in three.findings(health()["reasons"])],
                                            [("seed_missing", three.FIRST_ID)]))
    for node in site.nodes:
        node.kill()
    shutil.rmtree(first.root / "data")
    site.assertEqual(first.start(three.READY_S).post("/message/send", MESSAGE)[0], 200)

    configure(others[0], {"cluster": {"joinToken": "a stranger's"}})
    others[0].launch()
    srv.eventually(lambda: site.readyz(others[0]), 30)
    srv.eventually(lambda: site.assertIn("belongs to cluster", str(others[0].call("GET", "/cluster/status"))), 30)
    others[0].kill()
    site.assertEqual((first.post("/message/send", MESSAGE)[0], health()["verdict"]), (200, "healthy"))

    configure(others[0], {"cluster": {"joinToken": "ours"}})
    others[0].launch()
    srv.eventually(lambda: site.assertEqual(health()["verdict"], "critical"), 30)
    others[0].kill()
    first.stop()
    first.launch()
    srv.eventually(lambda: site.readyz(first), 30)
    site.assertEqual(first.post("/channel/messagesync", {**MESSAGE, "login_uid": "ann", "enforce": False})[0], 503)
    site.assertEqual(first.post("/message/send", MESSAGE)[0], 503)

    def rejoin():
        first.stop()
        (first.root / "data").rename(first.root / "data.second")
        configure(first, {"cluster": {"seed": [others[0].options["cluster"]["serverAddr"]]}})
        for node in site.nodes:
            node.launch()
    return rejoin


def fill_disks(site):
    """Logins write to the log: a node's first one in each slot, and all with a webhook. They must go on."""
    leave = small_disks(site)
    site.webhook(200)
    site.start()
    leave(10, site.nodes[:1])
    srv.eventually(lambda: site.assertEqual([gray.status(node)["replication"]["survives_nodes"] for node in site.nodes], [0] * 3))
    leave(10)
    for node in site.nodes:
        srv.eventually(lambda node=node: site.assertIn("storage.reserve", str(site.readyz(node))))
    for node in site.nodes:
        for uid in load.ROOMS:
            srv.eventually(lambda node=node, uid=uid: site.assertTrue(site.logs_in(node, uid)))
    return lambda: leave(300)


def nearly_fill_disk(site):
    leave = small_disks(site)
    site.start()
    leave(30)
    return lambda: leave(300)


def fail_disk(site):
    control = faults(site.nodes[-1])
    site.start()
    control.set("log", "sync", errno.EIO)
    site.addCleanup(control.end)
    site.traffic = lambda: site.nodes[0].post("/message/send", MESSAGE)
    return control.end


def slow_disk(site):
    control = faults(site.nodes[0])
    site.start()
    client = wkproto.login(site.nodes[0].tcp, "ann")
    site.addCleanup(client.close)
    control.set("log", "sync", delay_ms=800)
    site.traffic = lambda: client.say("bob", 1, "x")
    return control.end


def slow_one_disk(site):
    """The node notices its recovery without any traffic."""
    slow, control = site.nodes[-1], faults(site.nodes[-1])
    site.start()
    before = gray.leads(slow)
    control.set("log", "sync", delay_ms=300)
    site.addCleanup(control.end)
    srv.eventually(lambda: (gray.check_served(site.nodes[:1]), gray.check_slow(site.nodes, slow)), 60)

    def repair():
        control.end()
        srv.wait_for(lambda: gray.leads(slow) == before, 120, "the node to lead again")
    return repair


def hang_disk(site):
    control = faults(site.nodes[-1])
    site.start()
    control.set("log", "sync", delay_ms=600_000)
    site.addCleanup(control.end)
    site.nodes[0].post("/message/send", MESSAGE)
    return control.end


def hang(site, *place: str) -> Callable[[], None]:
    """Without any traffic, the others take over and no longer count on the node."""
    *sound, node = site.nodes
    control = faults(node)
    configure(node, {"limits": {"shards": 4}})  # the first one has no link
    site.start()
    control.set(*place, delay_ms=600_000)
    site.addCleanup(control.end)

    def relieved() -> None:
        status = gray.status(sound[0])
        site.assertEqual(status["replication"]["survives_nodes"], 0)
        site.assertNotIn(gray.node_id(node), [slot["leader"] for slot in status["slots"]])
        site.assertEqual(node.call("GET", "/health")[0], 500)
        gray.check_served(sound)
    srv.eventually(relieved, 60)
    return control.end


def hang_reads(site) -> Callable[[], None]:
    return hang(site, "state", "read")


def hang_thread(site) -> Callable[[], None]:
    return hang(site, "shard 0", "turn")


def damage_table(site):
    node = site.nodes[-1]
    configure(node, {"storage": load.OPTIONS["storage"]})
    site.start()
    site.traffic = lambda: [load.post_message(site.nodes[0], room, random.randbytes(20000)) for room in load.ROOMS * 4]
    for room in load.ROOMS:
        node.post("/channel", {"channel_id": room, "channel_type": 2, "subscribers": ["reader"]})
    site.traffic()
    node.stop()
    with open(max(node.root.rglob("*.sst"), key=lambda path: path.stat().st_size), "r+b") as table:
        table.seek(20)
        table.write(b"wrong")
    node.start(three.READY_S)


def log_unknown_command(site):
    """Changes a command's operation in the log, and four bytes of its uid so that the CRC-32C still fits."""
    site.start()
    node, uid = site.nodes[0], b"marked-user"
    site.assertEqual(node.post("/user/token", {"uid": uid.decode(), "token": "t"})[0], 200)
    node.kill()
    path, = [path for path in node.root.glob("data/**/log/*") if uid in path.read_bytes()]
    data, crc = bytearray(path.read_bytes()), 0x70
    for _ in range(32):
        crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    for at, change in enumerate(b"\x70\0\0\0" + crc.to_bytes(4, "little"), data.index(uid) - 4):
        data[at] ^= change
    path.write_bytes(data)
    node.launch()

    def skip():
        fault, = site.readyz(node)[1]["faults"]
        node.post("/slot/skip", {"slot": fault["first_slot"], "entry": fault["entry"], "operation": fault["operation"]})
    return skip


def expiring_certificate(site):
    """On another node than the one that is asked. A renewed file does not help until it is loaded."""
    node = site.nodes[-1]
    configure(node, {"wssAddr": f"wss://127.0.0.1:{node.ports['wss']}", "wssConfig": certify(node.root, 86400)})
    site.cluster.start()
    certify(node.root, 90 * 86400)
    return lambda: node.process.send_signal(signal.SIGHUP)


def change_token(site):
    """The node with the new credentials has a problem that only it can see."""
    for node in site.nodes:
        configure(node, {"managerToken": "old"})
        node.headers = {"token": "old"}
    repair, node = expiring_certificate(site), site.nodes[-1]
    certify(node.root, 86400)
    shared = node.options
    configure(node, {"managerToken": "new", "jwt": {"secret": "another-secret-for-manager-tests"}})
    node.process.send_signal(signal.SIGHUP)
    srv.eventually(lambda: site.assertEqual(node.call("GET", "/cluster/health")[0], 401))

    def undo():
        certify(node.root, 90 * 86400)
        node.options = shared
        node.write_config()
        repair()
    return undo


def await_step(node):
    """A manager token from before a single node has followed its clock would be expired."""
    srv.wait_for(lambda: "clock" in str(node.call("GET", "/cluster/health")[1]["reasons"]), what="the step to be seen")


def expired_certificate(site):
    node, control = site.nodes[0], faults(site.nodes[0])
    reload = expiring_certificate(site)
    certify(node.root, -60)
    control.step_clock(2 * 86400)
    await_step(node)
    done = command(node, "backup", "nightly")
    site.assertEqual(done.returncode, 0, done.stdout)
    return lambda: (certify(node.root, 90 * 86400), reload(), control.step_clock(0))


def expiring_cluster_certificate(site):
    files = certify(site.nodes[0].root, 86400)
    for node in site.nodes:
        configure(node, {"cluster": {"tls": {**files, "caFile": files["certFile"]}}})
    configure(site.nodes[0], {"manager": {"certificateWarning": "1h"}})
    site.cluster.start()
    return lambda: certify(site.nodes[0].root, 90 * 86400)


def step_clock(site, seconds):
    control = faults(site.nodes[-1])
    site.start()
    control.step_clock(seconds)
    await_step(site.nodes[0])
    return lambda: control.step_clock(0)


def clock_ahead(site):
    return step_clock(site, 365 * 86400)


def clock_behind(site):
    return step_clock(site, -600)


def start_with_clock_behind(site):
    control = faults(site.nodes[-1])
    control.step_clock(-600)
    site.cluster.start()
    return lambda: control.step_clock(0)


def restart_with_clock_ahead(site):
    control = faults(site.nodes[0])
    site.start()
    site.nodes[0].stop()
    control.step_clock(365 * 86400)
    site.nodes[0].start()
    return lambda: control.step_clock(0)


def connect_until_refused(site):
    site.start()
    site.assertFalse(all(site.logs_in(site.nodes[0], f"user{i}") for i in range(600)))
    site.traffic = lambda: site.logs_in(site.nodes[0], "late")
    srv.eventually(lambda: site.assertGreater(site.overview()["tiles"]["connections_refused_rate"], 0))


def use_up_descriptors(site):
    site.nodes[0].files = 512
    connect_until_refused(site)


def flood_group(site):
    site.start()
    node = site.nodes[0]
    options = f"fanout --quiet --no-encrypt --members 2000 --window 64 --duration 120 --tcp 127.0.0.1:{node.tcp[1]} --http {node.base}"
    flood = subprocess.Popen([os.environ.get("WKIM_LOAD", three.ROOT / "build/wkload"), *options.split()], stdout=subprocess.DEVNULL)
    site.addCleanup(flood.wait)
    site.addCleanup(flood.kill)
    return flood.kill


def stall_webhooks(site):
    receiver = site.webhook(503)
    site.start()
    site.nodes[0].post("/message/send", MESSAGE)
    return lambda: setattr(receiver, "status", 200)


def reject_webhooks(site):
    site.webhook(400)
    site.start()
    site.nodes[0].post("/message/send", MESSAGE)
