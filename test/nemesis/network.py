"""A network of its own for each server, with cables to one switch.  What one node sends to another can be
lost (each way alone) or slow; who asks from here reaches all of them."""
import os
import subprocess
import time

NOWHERE = "02:00:00:00:00:99"       # nobody has this address: what is sent there is lost
SWITCH = "wkswitch"


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise RuntimeError("%s: %s" % (" ".join(command), done.stderr.strip()))


def address(n):
    return "10.77.%d.%d" % (n // 250, n % 250 + 1)


class Host:
    """Process `holder` keeps the network alive; it ends with this program."""

    def __init__(self, n):
        self.address = address(n)
        self.holder = subprocess.Popen(["unshare", "-n", "cat"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
        own, mine = "/proc/%d/ns/net" % self.holder.pid, os.readlink("/proc/self/ns/net")
        end = time.monotonic() + 10
        while os.readlink(own) == mine:
            if time.monotonic() > end:
                raise RuntimeError("no network for a node can be made")
            time.sleep(0.01)
        self.prefix = ["nsenter", "-t", str(self.holder.pid), "-n", "--"]
        run("ip", "link", "add", "wknode%d" % n, "type", "veth", "peer", "name", "eth0", "netns", str(self.holder.pid))
        run("ip", "link", "set", "wknode%d" % n, "master", SWITCH, "up")
        self.run("ip", "link", "set", "lo", "up")
        self.run("ip", "addr", "add", self.address + "/16", "dev", "eth0")
        self.run("ip", "link", "set", "eth0", "up")

    def run(self, *command):
        run(*self.prefix, *command)

    def close(self):
        self.holder.stdin.close()
        self.holder.wait()

    def move(self, n):
        """Another address; the old one is gone."""
        self.run("ip", "addr", "del", self.address + "/16", "dev", "eth0")
        self.address = address(n)
        self.run("ip", "addr", "add", self.address + "/16", "dev", "eth0")

    def lose(self, other):
        """What this host sends to the other one is lost."""
        self.run("ip", "neigh", "replace", other.address, "lladdr", NOWHERE, "nud", "permanent", "dev", "eth0")

    def drop(self, others: list["Host"], match: str, how: str = "drop") -> None:
        """Packets from the others that match this nftables expression are lost, or rejected.  Replaces the last call."""
        rules = "".join(f"ip saddr {other.address} {match} {how}; " for other in others)
        self.run("nft", "table ip wk; delete table ip wk; "
                        f"table ip wk {{ chain in {{ type filter hook input priority 0; {rules}}}; }}")

    def crawl(self, others, rate="400kbit"):
        """What it sends to the others waits in a queue of this rate."""
        tc = ("tc", "class", "add", "dev", "eth0", "parent", "1:", "classid")
        self.run("tc", "qdisc", "replace", "dev", "eth0", "root", "handle", "1:", "htb", "default", "1")
        self.run(*tc, "1:1", "htb", "rate", "10gbit")
        self.run(*tc, "1:2", "htb", "rate", rate)
        for other in others:
            self.run("tc", "filter", "add", "dev", "eth0", "parent", "1:", "protocol", "ip", "u32",
                     "match", "ip", "dst", other.address + "/32", "flowid", "1:2")

    def heal(self, others):
        for other in others:
            subprocess.run([*self.prefix, "ip", "neigh", "del", other.address, "dev", "eth0"],
                           capture_output=True, check=False)       # none was lost
        subprocess.run([*self.prefix, "tc", "qdisc", "del", "dev", "eth0", "root"], capture_output=True, check=False)


class Network:
    """Has to run in a network of its own (test/network.sh)."""

    def __init__(self, count):
        run("ip", "link", "add", SWITCH, "type", "bridge")
        run("ip", "addr", "add", "10.77.255.1/16", "dev", SWITCH)
        run("ip", "link", "set", SWITCH, "up")
        self.hosts = [Host(n) for n in range(count)]
        self.made = count

    def number(self):
        """That no host had."""
        self.made += 1
        return self.made - 1

    def add(self):
        self.hosts.append(Host(self.number()))
        return self.hosts[-1]

    def heal(self):
        for host in self.hosts:
            host.heal([h for h in self.hosts if h is not host])

    def shuffled(self, rng):
        return rng.sample(self.hosts, len(self.hosts))

    def close(self):
        for host in self.hosts:
            host.close()
