"""Checks the layers of lib/rooms.mk against the symbols of the library's objects.

The check of #include lines in tidy.py does not see calls through public headers, or through a declaration in a lower
module. usage: layers.py OBJECT...
"""
import subprocess
import sys

from tidy import ROOMS, room_of


def symbols(objects: list[str], option: str) -> list[tuple[str, str]]:
    """(path below lib/ without ".o", symbol) for the symbols that an option of nm selects."""
    listing = subprocess.run(["nm", "-APg", option, *objects], capture_output=True, text=True, check=True).stdout
    rows = (line.rpartition(": ") for line in listing.splitlines())
    return [(path.rpartition("/lib/")[2].removesuffix(".o"), rest.split()[0]) for path, _, rest in rows]


def layer(module: str) -> int:
    return int(ROOMS["LAYER_" + module][0])


def module_of(path: str) -> str:
    return ROOMS.get("PART_OF_" + path, [room_of(path)])[0]


def allowed(path: str, used: str) -> bool:
    own = module_of(path)
    return used == own or layer(used) < layer(own) or used in ROOMS.get("OWNED_BY_" + path, [])


def main(objects: list[str]) -> int:
    home = {symbol: module_of(path) for path, symbol in symbols(objects, "--defined-only")}
    uses = [(path, symbol) for path, symbol in symbols(objects, "--undefined-only") if symbol in home]
    upward = [(path, symbol) for path, symbol in uses if not allowed(path, home[symbol])]
    for path, symbol in upward:
        print(f"lib/{path}.c: {symbol} is in {home[symbol]}, which is not below {module_of(path)}")
    failed = int(bool(upward) or not uses)
    print(f"{len(uses)} references between objects\n{1 - failed} passed, {failed} failed")
    return failed


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
