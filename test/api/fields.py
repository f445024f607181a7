"""The fields of each route, for tests that go through many routes with one body.  They are read from the generated reference."""
import re

import server as srv

# The client port takes these on every route, and fills them in.
FILLED_IN = {"uid", "login_uid", "enforce", "notify_cmd", "device_flag"}
SECTIONS = re.findall(r"^### \w+ (\S+)\n(.*?)^(?:```|Example|Response)", (srv.ROOT / "docs/reference/routes.md").read_text(),
                      re.MULTILINE | re.DOTALL)


def taken(path, body, by_client=False):
    """Returns the part of the body that the route takes."""
    path = path.partition("?")[0]
    names = {name for route, text in SECTIONS if route == path for name in re.findall(r"^\| `(\w+)` \|", text, re.MULTILINE)}
    return {name: value for name, value in body.items() if name in names or (by_client and name in FILLED_IN)}
