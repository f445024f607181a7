"""The generated API reference has every public function and method. usage: reference.py FOLDER"""
import pathlib
import re
import sys

import wkim.sync

CALLS = (pathlib.Path(__file__).parents[2] / "docs/reference/calls.md").read_text()
folder = pathlib.Path(sys.argv[1])
c = "".join(page.read_text() for page in folder.glob("c/*_8h.html"))
python = (folder / "python/index.html").read_text()
functions = re.findall(r"wkim_\w+", (pathlib.Path(__file__).parents[2] / "lib/libwkim.map").read_text())
names = [f"wkim.{name}" for name in wkim.__all__ if callable(getattr(wkim, name)) and name != "Verdict"]
names += [f"{module.__name__}.Service.{name}" for module in (wkim, wkim.sync) for name in dir(module.Service)
          if not name.startswith("_")]
names += ["wkim.client.Client.send"]
missing = [name for name in functions if f">{name}()</h2>" not in c] + [n for n in names if f'id="{n}"' not in python]
table = (folder / "c/calls.html").read_text()
missing += [f"a link to {name} in the table of calls" for name in re.findall(r"`(wkim_\w+)`", CALLS) if f">{name}()</a>" not in table]
for name in missing:
    print("not in the reference:", name)
print(f"{int(not missing)} passed, {int(bool(missing))} failed")
sys.exit(bool(missing))
