#!/usr/bin/env python3
"""Converts the configuration and the data of WuKongIM 3 for libwkim. See docs/operations/from-wukongim3.md.

Exit status: 0 converted, 1 converted with warnings to act on, 2 not converted."""

from __future__ import annotations

import argparse
import os
import sys
from pathlib import Path
from typing import NoReturn

# The package lies beside this file in a checkout, and in ../share/wkim once installed.
sys.path.insert(1, str(Path(__file__).resolve().parent.parent / "share" / "wkim"))
sys.dont_write_bytecode = True  # or removing the installation would leave files behind

from wkim_from_v3 import settings
from wkim_from_v3.report import Report


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="wkim-from-v3", description=__doc__)
    commands = parser.add_subparsers(required=True, dest="command")
    config = commands.add_parser("config", help="convert one node's wukongim.toml")
    config.add_argument("source", type=Path, metavar="FILE")
    config.add_argument("--out", type=Path, required=True, help="the new wk.yaml")
    data = commands.add_parser("data", help="convert the data of stopped nodes into a bundle")
    data.add_argument("source", type=Path, nargs="+", metavar="FOLDER", help="the node.data_dir of every node, which is only read")
    data.add_argument("--out", type=Path, required=True, help="the new bundle")
    data.add_argument("--lossy", action="store_true", help="report missing data and convert the rest")
    return parser.parse_args()


def convert_data(args: argparse.Namespace) -> NoReturn:
    """Hands over to the program of server/tools/v3data, which is in Go because Pebble's library is."""
    above = Path(__file__).resolve().parent.parent
    for program in above / "libexec/wkim/from-v3-data", above.parent / "build/from-v3-data":
        if program.exists():
            os.execv(program, [str(program), f"--out={args.out}", f"--lossy={args.lossy}", "--", *args.source])
    raise ValueError("the reader of the data has not been built. Install Go 1.21 or later, and run `make v3-data` in a checkout, "
                     "or repeat `make install`")


def main() -> int:
    args, report = parse_arguments(), Report()
    os.umask(0o077)  # both results hold secrets
    try:
        if args.command == "config":
            settings.convert(args.source, args.out, report)
        else:
            convert_data(args)
    except (OSError, ValueError) as error:
        failure = str(error)
    except (KeyError, TypeError, AttributeError) as error:
        failure = f"a field of the input is missing or has the wrong type: {error}"
    else:
        return report.finish()
    report.finish()
    print(f"wkim-from-v3: {failure}", file=sys.stderr)
    return 2


if __name__ == "__main__":
    sys.exit(main())
