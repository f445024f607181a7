"""What each binding costs beside the C API: sends a second, memory, leaks.  See README.

usage: overhead.py CALLS ASAN_CALLS [BINDING]...      0 leaves a part out; ends with "N passed, N failed"
"""
import collections
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.abspath(os.path.join(HERE, "..", "..", ".."))
OUT = os.path.join(ROOT, "build", "overhead")
WAYS = ("single", "batch")
# Ways that only one binding has, by the way of C that they are compared with.
MORE_WAYS = {("Go", "single"): ["blocking"]}
FLAT_CALLS, CACHES_MB, SLACK_MB = 5000000, 192, 32
TURN_SAMPLES = 20       # 1 s; a program has started its node within the first turn
NATIVE = ' -O2 -g -Wall -Wextra -Werror -I"$root/include" -L"$root/build" -lwkim -pthread'

# build: a shell line, run in this folder.  goals: the least share of C's rate, by way.
# ours: what the stack of a leaked block shows when it is not one of the language's runtime.
Binding = collections.namedtuple("Binding", "name build command goals ours")
BINDINGS = [
    Binding("C", '${CC:-cc} -o "$out/c" sends.c' + NATIVE, [OUT + "/c"], {}, ""),
    Binding("C++", '${CXX:-c++} -std=c++20 -o "$out/cpp" sends.cpp' + NATIVE, [OUT + "/cpp"],
            {"single": 0.8, "batch": 0.8}, ""),
    Binding("Go", '. "$root/bindings/go/env.sh"; go build -o "$out/go" sends.go', [OUT + "/go"],
            {"single": 0.8, "batch": 0.8}, "libwkim|librocksdb|_Cfunc_|native_"),
    Binding("Python", 'sh "$root/bindings/python/stage.sh" "$root/build"', [sys.executable, HERE + "/sends.py"],
            {"batch": 0.3}, "libwkim|librocksdb"),
]
Run = collections.namedtuple("Run", "rate cpu_us quarters errors")


def memory_mb(pid):
    with open("/proc/%d/status" % pid, encoding="utf-8") as f:
        return [int(kb) / 1024 for kb in re.findall(r"RssAnon:\s*(\d+)", f.read())]


def turns(binding, way, calls, build, pausing=True, **more):
    """Runs a program.  Yields None after each turn, while the program stands still, and at last its Run."""
    library = os.path.join(ROOT, build)
    environment = dict(os.environ, LD_LIBRARY_PATH=library, WKIM_LIBRARY=library + "/libwkim.so.0",
                       PYTHONPATH=ROOT + "/build/python", **more)
    began, samples, pauses, cpu = time.monotonic(), [], [], sum(os.times()[2:4])
    with tempfile.TemporaryDirectory(dir=OUT) as data, tempfile.TemporaryFile("w+", errors="replace") as log:
        with subprocess.Popen([*binding.command, data, way, str(calls)], env=environment, stdout=subprocess.PIPE,
                              stderr=log) as process:
            while process.poll() is None:
                samples += memory_mb(process.pid)
                time.sleep(0.05)
                if pausing and len(samples) % TURN_SAMPLES == 0:
                    os.kill(process.pid, signal.SIGSTOP)
                    stopped = time.monotonic()
                    try:
                        yield None
                    finally:
                        os.kill(process.pid, signal.SIGCONT)
                    pauses.append((stopped - began, time.monotonic() - stopped))
                    cpu = sum(os.times()[2:4])      # others may have ended
            told = process.stdout.read()
        log.seek(0)
        errors = log.read()
    if process.returncode or not told:
        sys.exit("%s%s, %s: failed with exit code %d" % (errors, binding.name, way, process.returncode))
    seconds = float(told) - sum(length for at, length in pauses if at < float(told))
    quarters = [statistics.mean(samples[len(samples) * i // 4:len(samples) * (i + 1) // 4 + 1]) for i in range(4)]
    yield Run(calls / seconds, (sum(os.times()[2:4]) - cpu) / calls * 1e6, quarters, errors)


def in_turns(programs):
    """Their Runs.  A machine that is slower for a while is so for all of them."""
    results = [None] * len(programs)
    while not all(results):
        results = [result or next(program) for result, program in zip(results, programs)]
    return results


def growth(result):
    return result.quarters[3] - result.quarters[1]


def measure(bindings, calls):
    """Prints the table; yields (passed, words) for each goal."""
    print("%d sends each\n%-14s %9s %6s %12s   MB in each quarter" % (calls, "", "sends/s", "of C", "CPU us/send"))
    for c_way in WAYS:
        c = None
        ways = [(b, w) for b in bindings for w in [c_way, *MORE_WAYS.get((b.name, c_way), [])]]
        for (binding, way), result in zip(ways, in_turns([turns(*one, calls, "build") for one in ways])):
            c = c or result
            name, ratio = "%s %s" % (binding.name, way), result.rate / c.rate
            print("%-14s %9.0f %6.2f %12.1f  " % (name, result.rate, ratio, result.cpu_us),
                  *("%4.0f" % mb for mb in result.quarters), flush=True)
            if way in binding.goals:
                yield ratio >= binding.goals[way], "%s: %.2f of C, goal %.1f" % (name, ratio, binding.goals[way])
            if calls >= FLAT_CALLS:
                limit = CACHES_MB if result is c else max(0, growth(c)) + SLACK_MB
                yield growth(result) <= limit, "%s: memory %+.0f MB, limit %.0f" % (name, growth(result), limit)
    if calls < FLAT_CALLS:
        print("memory is not judged below %d sends" % FLAT_CALLS)


def leaks(bindings, calls):
    """Yields (passed, words) for each run on the library with AddressSanitizer."""
    # Python and Go are not linked with the sanitizer, which has to be first and looks for C++ at its start.
    preload = subprocess.check_output("${CC:-cc} -print-file-name=libasan.so", shell=True, text=True).strip()
    for binding in bindings:
        for way in WAYS:
            result, = turns(binding, way, calls // 2, "build/address", pausing=False,
                            LD_PRELOAD=preload + " libstdc++.so.6", LSAN_OPTIONS="exitcode=0:log_threads=1",
                            ASAN_OPTIONS="detect_leaks=1:stack_trace_format='  %f %S %m'")
            errors = result.errors.replace(ROOT, "")
            found = [block for block in errors.split("\n\n") if "ERROR: AddressSanitizer" in block
                     or "irect leak of" in block and re.search(binding.ours, block)]
            if "Processing thread" not in errors:
                found.append("LeakSanitizer did not run:\n" + errors)
            words = "%s %s: %d sends under AddressSanitizer, %d reports" % (binding.name, way, calls // 2, len(found))
            print(words, *found, sep="\n", flush=True)
            yield not found, words


def main(calls, asan_calls, *only):
    names = [binding.name for binding in BINDINGS]
    if set(only) - set(names):
        sys.exit("ONLY is %s: choose among %s" % (" ".join(only), " ".join(names)))
    chosen = [binding for binding in BINDINGS[1:] if not only or binding.name in only]
    os.makedirs(OUT, exist_ok=True)
    for binding in BINDINGS[:1] + chosen:
        subprocess.check_call(["sh", "-ec", binding.build], cwd=HERE, env=dict(os.environ, root=ROOT, out=OUT))
    checks = list(measure(BINDINGS[:1] + chosen, int(calls))) if int(calls) else []
    checks += leaks(chosen, int(asan_calls)) if int(asan_calls) else []
    for passed, words in checks:
        print("ok" if passed else "not ok", words)
    failed = sum(not passed for passed, _ in checks)
    print("%d passed, %d failed" % (len(checks) - failed, failed))
    return failed > 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 2 else __doc__)
