#!/usr/bin/env python3
"""Converts the configuration and the data of WuKongIM 3 for libwkim. See docs/operations/migration.md.

Exit status: 0 converted, 1 converted with warnings to act on, 2 not converted."""

from __future__ import annotations

import argparse
import os
import sqlite3
import sys
from pathlib import Path

# The package lies beside this file in a checkout, and in ../share/wkim once installed.
sys.path.insert(1, str(Path(__file__).resolve().parent.parent / "share" / "wkim"))
sys.dont_write_bytecode = True  # or removing the installation would leave files behind

from wkim_from_v3 import data, settings
from wkim_from_v3.report import Report


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="wkim-from-v3", description=__doc__)
    commands = parser.add_subparsers(required=True, dest="command")
    config = commands.add_parser("config", help="convert one node's wukongim.toml")
    config.add_argument("source", type=Path, metavar="FILE")
    config.add_argument("--out", type=Path, required=True, help="the new wk.yaml")
    exports = commands.add_parser("data", help="convert the output of `wkdb export` or `wkcli db export` into a bundle")
    exports.add_argument("source", type=Path, nargs="+", metavar="EXPORT", help="one folder for every node")
    exports.add_argument("--out", type=Path, required=True, help="the new bundle")
    exports.add_argument("--lossy", action="store_true", help="report missing messages and convert the rest")
    return parser.parse_args()


def main() -> int:
    args, report = parse_arguments(), Report()
    os.umask(0o077)  # both results hold secrets
    try:
        if args.command == "config":
            settings.convert(args.source, args.out, report)
        else:
            data.convert(args.source, args.out, args.lossy, report)
    except (OSError, ValueError, sqlite3.Error) as error:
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
