"""Lets files built by GCC 12 run with the libstdc++ of GCC 11, as in RHEL 9.

GCC 12 gave std::condition_variable::wait a new symbol version, because a cancelled thread may now unwind through it.
We cancel none. Where that function is all that a file needs of the new version, this names the old one instead.
usage: older_libstdcxx.py FILE...
"""

import re
import subprocess
import sys
from pathlib import Path

WAIT = "_ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE"
NEW, OLD = "GLIBCXX_3.4.30", "GLIBCXX_3.4.11"
OLD_HASH = 0x0297F861  # the ELF hash of that name


def rewrite(path: Path) -> None:
    elf = subprocess.check_output(["readelf", "--wide", "--dyn-syms", "--version-info", path], text=True)
    if set(re.findall(rf"(\w+)@{NEW}", elf)) != {WAIT}:
        return
    (section,) = re.findall(r"Version needs section.*\n.*Offset: (\w+)", elf)
    (entry,) = re.findall(rf"(\w+): +Name: {NEW}", elf)
    at = int(section, 16) + int(entry, 16)  # an Elf64_Vernaux, which begins with the hash
    data = bytearray(path.read_bytes().replace(f"\0{NEW}\0".encode(), f"\0{OLD}\0".encode()))
    data[at : at + 4] = OLD_HASH.to_bytes(4, sys.byteorder)
    path.write_bytes(data)


if __name__ == "__main__":
    for name in sys.argv[1:]:
        rewrite(Path(name))
