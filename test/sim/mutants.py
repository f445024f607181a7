#!/usr/bin/env python3
"""Plants each fault of mutants.txt in a copy and shows that the simulator finds it, or else which
scenario does; those of nodes/mutants.txt are for whole nodes, those of deliveries.txt for what
clients of several nodes get.

usage: mutants.py BUILD [NAME...]     CC, CFLAGS, LIBS from make; SEEDS: the most tried for each
"""
import glob
import os
import re
import shlex
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))


# A list of faults, the most seeds, and the programs that look for them: their objects.  Then options.
CORE = "mutants.txt", 300, {"sim": ("test/sim/*.o",), "scenario": ("test/scenario/test_*.o",)}
NODES = "nodes/mutants.txt", 6000, {"nodes": ("test/sim/nodes/*.o",)}
VIEWERS = "nodes/viewers.txt", 100, NODES[2], "--viewers", "12", "--clients", "1", "--length", "25000"
MERGES = "nodes/merges.txt", 100, NODES[2], "--merge", "2"
FOUNDING = "founding.txt", 100, {"founding": ("test/prop/test_members_found.o",)}

DELIVERIES = "deliveries.txt", 2000, {"delivery": ("test/unit/im/holder/test_delivery.o",)}
LISTS = CORE, NODES, VIEWERS, MERGES, FOUNDING, DELIVERIES


def mutants(name):
    """(name, file, old text, new text) from blocks of the list."""
    with open(os.path.join(HERE, name)) as f:
        blocks = re.split(r"\n\s*\n", f.read())
    for block in blocks:
        lines = [x for x in block.split("\n") if x and not x.startswith("#")]
        if lines:
            name, path = lines[0].split()
            yield (name, path, *("\n".join(x[1:] for x in lines[1:] if x[0] == sign) for sign in "-+"))


def build(out, programs, name, path, old, new):
    """The programs with one changed file; its object comes before the library that has the old one.
    Returns a folder, or None and the reason."""
    with open(os.path.join(ROOT, path)) as f:
        text = f.read()
    if text.count(old) != 1:
        return None, "its text is %d times in %s" % (text.count(old), path)
    folder = os.path.join(out, "mutants", name)
    os.makedirs(folder, exist_ok=True)
    source, obj = os.path.join(folder, os.path.basename(path)), os.path.join(folder, "mutant.o")
    with open(source, "w") as f:
        f.write(text.replace(old, new))
    cc = shlex.split(os.environ.get("CC", "gcc"))
    libs = [os.path.join(out, x) for x in ("libtestsupport.a", "libwkim-internal.a")]
    libs += ["-lcmocka"] + shlex.split(os.environ["LIBS"])
    commands = [cc + shlex.split(os.environ["CFLAGS"]) + ["-w", "-c", "-o", obj, source]]
    for program, patterns in programs.items():
        parts = [part for p in patterns for part in glob.glob(os.path.join(out, p))]
        wrap = ["-Wl,@test/sim/nodes/wrapped.txt"] if program == "nodes" else []
        commands.append(cc + ["-o", os.path.join(folder, program), obj] + parts + wrap + libs)
    for command in commands:
        done = subprocess.run(command, cwd=ROOT, stderr=subprocess.PIPE, text=True)
        if done.returncode:
            return None, "does not build: " + done.stderr.strip()[:500]
    return folder, ""


def run(*command):
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return done.stdout.decode("utf-8", "replace")


def hunt(folder, programs, seeds, options):
    """What finds the fault, or None."""
    simulator = os.path.join(folder, next(iter(programs)))
    if "founding" in programs:  # it draws its seeds itself
        found = re.search(r".*lib/members/found.*|.*found\.c:\d+.*", run(simulator))
        return found and found.group(0)
    out = run(simulator, "--seed", "1", "--seeds", str(seeds), "--first", *options)
    found = re.search(r"FAILED (seed .*|scenario .*)", out)
    if found or "scenario" not in programs:
        return found and found.group(1)
    found = re.search(r"\[  FAILED  \] \S*?(raft_\w+)", run(os.path.join(folder, "scenario")))
    return found and "no seed of %d, but scenario %s" % (seeds, found.group(1))


def main():
    out, only, failed, passed = os.path.abspath(sys.argv[1]), sys.argv[2:], 0, 0
    for (name, *mutant), most, programs, *options in [(m, *rest) for listed, *rest in LISTS
                                                      for m in mutants(listed)]:
        seeds = int(os.environ.get("SEEDS") or most)
        if only and name not in only:
            continue
        folder, why = build(out, programs, name, *mutant)
        found = folder and hunt(folder, programs, seeds, options)
        passed, failed = passed + bool(found), failed + (not found)
        print("%s %s: %s" % ("ok    " if found else "FAILED", name,
                             found or why or "not found within %d seeds" % seeds), flush=True)
    print("%d passed, %d failed" % (passed, failed))
    return failed or not passed


if __name__ == "__main__":
    sys.exit(1 if main() else 0)
