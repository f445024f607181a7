"""Makes the pages on HTTP routes and webhooks from the OpenAPI descriptions of build/wkim-server.

The server builds those descriptions from lib/http/routes.def, events.def and terms.def, and from the bodies that its
handlers decode.  test/api/test_docs.py compares them with real responses.  So change a text in those tables, not here.

usage: routes.py            fails if a page is stale
       routes.py --write    writes the pages
"""
import json
import re
import sys
import urllib.parse
from collections import Counter
from collections.abc import Iterator
from typing import Any

from generated import ROOT, anchor, page, table, write_or_check

sys.path.append(str(ROOT / "test/api"))
from server import Server  # type: ignore[attr-defined]  # mypy takes the folder server for this module

Json = dict[str, Any]
SOURCE = "the tables in lib/http"
PORTS = "25000-25099"  # no other suite uses these
NOTATION = """
In the tables, `a.b` is the field `b` of the object `a`, and `a[].b` is that field in each item of the array `a`.
Fields that are marked as optional can be absent from a response.
"""
# routes.md explains these fields once.  Where a field has its usual description, a table has only these words, as a link.
COMMON_FIELDS = {"channel_id": "The channel", "channel_type": "The type of channel", "uid": "The user",
                 "cursor": "Where to continue", "status": "The status"}
SET_BY_CLIENT_PORT = {"uid", "login_uid", "items[].login_uid", "enforce"}
API = """
# HTTP API reference

Your back-end calls these routes on `httpAddr`, which is port 5001 by default. Bodies are JSON. If `managerToken` is set,
as it is after `wkim-server init`, send it in the header `token`. Otherwise send
[the token that the server has generated](../operations/security.md#without-a-managertoken). These routes can act as any user, so never give that
token to an app. Apps use the [client API](client-routes.md).

```sh
curl http://127.0.0.1:5001/channel/messagesync -H "token: $MANAGER_TOKEN" \\
  -d '{"login_uid": "alice", "channel_id": "room", "channel_type": 2, "limit": 20}'
```

[The back-end](../features/backend.md) explains the usual calls. Unless `mode` is `release`, a node also serves this
reference in English and Chinese at `/docs`, and as OpenAPI at `/docs/openapi.json`.
"""
CLIENT = """
# Client API reference

An app calls these routes on `clientApi.addr`, with the token of its user. Bodies are JSON. Each request has these headers:

| Header | Value |
|---|---|
| `Authorization` | `Bearer` and the token with which the user connects |
| `X-WK-Uid` | The user's id, percent-encoded |
| `X-WK-Device-Flag` | The kind of device: 0 for an app, 1 for the web, 2 for a desktop |
| `X-WK-Device-Id` | Optional: the [device's id](../features/devices.md#which-device-a-client-is), percent-encoded |

Most routes have the same request and response as on the [HTTP API](routes.md), so their names below link to that page.
Read it with these differences in mind:

- Leave out `uid`, `login_uid` and `enforce`, also where they are marked as required. The server sets them, so every call acts
  as the user, and whatever a description says about `enforce` always applies.
- A page has at most 200 items, even where a description names a higher limit.
- The errors that any route can give are [those of the client API](../features/client-api.md#errors).

[The client API](../features/client-api.md) explains the port and its limits.
"""
MANAGER = """
# Manager API reference

The console and operators' scripts call these routes on `manager.addr`, which is port 5300 by default. Send the token from
`POST /manager/login` as `Authorization: Bearer TOKEN`, or `managerToken` in the header `token`.
[The manager API](manager-api.md) explains paging, errors, the audit log and how to erase a user.
"""
WEBHOOKS = """
# Webhook reference

A node tells your back-end what has happened by posting JSON to `webhook.httpAddr`, with the query `?event=NAME`. Respond
with any 2xx status. An event can arrive twice. Two events have addresses of their own, which their sections name.
[The back-end](../features/backend.md) explains how to select events, check their signatures and handle retries.
"""


def descriptions() -> list[Json]:
    """Those of the HTTP API, the client API and the manager API."""
    node = Server({"mode": "debug", "cluster": {"slotCount": 4}}, ports=PORTS)
    try:
        node.start(wait=120)
        return [node.call("GET", path, port=port, timeout=120)[1] for port, path in
                (("http", "/docs/openapi.json"), ("http", "/docs/client.json"), ("manager", "/docs/openapi.json"))]
    finally:
        node.close()


def prose(text: str) -> str:
    """The descriptions are plain text, so characters that mean something in Markdown are escaped."""
    return re.sub(r"([<*`\[\\]|(?<![A-Za-z0-9])_|_(?![A-Za-z0-9]))", r"\\\1", text)


def json_block(value: Any) -> str:
    def laid_out(item: Any, indent: str) -> str:
        line = json.dumps(item, ensure_ascii=False)
        if len(indent + line) <= 110 or not isinstance(item, (dict, list)):
            return line
        inner = indent + "  "
        if isinstance(item, list):
            return "[\n" + ",\n".join(inner + laid_out(one, inner) for one in item) + f"\n{indent}]"
        return "{\n" + ",\n".join(f'{inner}"{key}": {laid_out(one, inner)}' for key, one in item.items()) + f"\n{indent}}}"

    return f"```json\n{laid_out(value, '')}\n```"


def descriptions_of(name: str, part: Any) -> Iterator[str]:
    """The description of each field called `name`, anywhere in a part of an OpenAPI description."""
    if isinstance(part, dict):
        if "description" in part.get("properties", {}).get(name, {}):
            yield part["properties"][name]["description"]
        part = list(part.values())
    if isinstance(part, list):
        for inner in part:
            yield from descriptions_of(name, inner)


class Reference:
    """The parts of one page.  It notes the shared objects that they link to, so that the page can end with those."""

    def __init__(self, spec: Json, api: Json, common_link: str = "routes.md#common-fields") -> None:
        self.spec = spec
        self.linked: set[str] = set()
        self.usual = {name: Counter(descriptions_of(name, api)).most_common(1)[0][0] for name in COMMON_FIELDS}
        self.common_link = common_link

    def describe(self, name: str, field: Json) -> str:
        text = field.get("description", "")
        return f"[{COMMON_FIELDS[name]}]({self.common_link})." if text == self.usual.get(name) else prose(text)

    def common_fields(self) -> Iterator[str]:
        yield "## Common fields\n\nThese fields mean the same in every table that links here."
        yield table(["Field", "Description"], ([f"`{name}`", prose(text)] for name, text in self.usual.items()))

    def type_of(self, schema: Json) -> str:
        if "$ref" in schema:
            name = schema["$ref"].rpartition("/")[2]
            self.linked.add(name)
            return f"[{name}](#{anchor(name + ' object')})"
        if "oneOf" in schema:
            return " or ".join(self.type_of(one) for one in reversed(schema["oneOf"]))
        if schema.get("type") == "array":
            return f"array of {self.type_of(schema['items'])}" if schema["items"] else "array"
        return "base64" if schema.get("format") == "byte" else str(schema.get("type", "any"))

    def rows(self, schema: Json, prefix: str, request: bool) -> Iterator[list[str]]:
        """A row for each field, followed by the rows of the fields inside it."""
        if "items" in schema:
            yield from self.rows(schema["items"], prefix + "[]", request)
        for one in schema.get("oneOf", []):
            yield from self.rows(one, prefix, request)
        for key, field in schema.get("properties", {}).items():
            name, required = f"{prefix}.{key}" if prefix else key, key in schema.get("required", [])
            mark = ", required" if request and required else "" if request or required else ", optional"
            yield [f"`{name}`", self.type_of(field) + mark, self.describe(key, field)]
            yield from self.rows(field, name, request)

    def body(self, label: str, content: Json, request: bool, other_form: str = "") -> Iterator[str]:
        if "application/json" not in content:
            yield f"{label}: " + (f"`{next(iter(content))}`." if content else "no body.")
            return
        schema, example = content["application/json"]["schema"], content["application/json"].get("example")
        if schema.get("$ref", "").endswith("/Done"):
            yield f'{label}: `{{"status": 200}}`.'
            return
        for i, form in enumerate(reversed(schema.get("oneOf", [schema]))):
            title = f"{label}, if the request has {other_form}" if i else label
            rows = list(self.rows(form, "", request))
            if rows and form["type"] == "object":
                yield f"{title}:"
            elif form.get("additionalProperties"):
                yield f"{title}: an object that has these fields and can have more."
            else:
                yield f"{title}: {self.type_of(form)}."
            if rows:
                yield table(["Field", "Type", "Description"], rows)
        if example and (request or schema.get("additionalProperties")):
            yield json_block(example)

    def parameters(self, path: str, operation: Json) -> Iterator[str]:
        given = operation["parameters"]
        if not given:
            return
        yield table(["Parameter", "Type", "Description"],
                    ([f"`{one['name']}`", one["schema"]["type"] + (", required" if one.get("required") else ""),
                      self.describe(one["name"], one)] for one in given))
        query = {one["name"]: one["example"] for one in given if one["in"] == "query" and "example" in one}
        if query:
            yield f"Example: `{path}?{urllib.parse.urlencode(query)}`"

    def route(self, path: str, operation: Json) -> Iterator[str]:
        yield from self.parameters(path, operation)
        if "requestBody" in operation:
            yield from self.body("Request", operation["requestBody"]["content"], True)
        (status, response), *others = operation["responses"].items()
        other_form = "`allow_partial`" if '"allow_partial"' in json.dumps(operation.get("requestBody")) else "a `limit`"
        yield from self.body("Response" if status == "200" else f"Response with status {status}", response.get("content", {}), False,
                             other_form)
        errors = [[code, prose(error["description"])] for code, error in others if code != "default" and "$ref" not in error]
        if errors:
            yield table(["Error", "Cause"], errors)

    def objects(self) -> Iterator[str]:
        """Call it last.  An object can link to those that are defined before it, so they are rendered backwards."""
        tables = [(name, table(["Field", "Type", "Description"], list(self.rows(schema, "", False))))
                  for name, schema in reversed(self.spec["components"]["schemas"].items()) if name in self.linked]
        if tables:
            yield "## Shared objects"
        for name, fields in reversed(tables):
            yield from (f"### {name} object", fields)

    def common_errors(self) -> Iterator[str]:
        statuses = {error["$ref"].rpartition("/")[2]: code for _, _, operation in operations(self.spec)
                    for code, error in operation["responses"].items() if "$ref" in error and code != "default"}
        if not statuses:
            return
        problem = self.type_of({"$ref": "#/components/schemas/Problem"})
        yield f"## Errors\n\nMost routes can fail with these statuses. The body of an error is a {problem}."
        yield table(["Status", "Cause"], ([statuses[name], prose(error["description"])]
                                          for name, error in self.spec["components"]["responses"].items()))


def operations(spec: Json) -> Iterator[tuple[str, str, Json]]:
    for path, methods in spec["paths"].items():
        for method, operation in methods.items():
            yield f"{method.upper()} {path}", path, operation


def sections_of(spec: Json) -> dict[str, list[tuple[str, str, Json]]]:
    sections: dict[str, list[tuple[str, str, Json]]] = {}
    for title, path, operation in operations(spec):
        sections.setdefault(operation["tags"][0], []).append((title, path, operation))
    return sections


def contents(spec: Json) -> str:
    return "\n".join(f"- [{name}](#{anchor(name)})" for name in sections_of(spec))


def routes_page(introduction: str, spec: Json, api: Json) -> str:
    """The page of the HTTP API, or that of the manager API, which only links to the routes that both have."""
    reference = Reference(spec, api, "#common-fields") if spec is api else Reference(spec, api)
    parts = [introduction, NOTATION, contents(spec)]
    same = set()
    if spec is api:
        parts += [*reference.common_fields(), *reference.common_errors()]
    else:
        same = {(title, operation["description"]) for title, _, operation in operations(api)}
    for name, routes in sections_of(spec).items():
        parts += [f"## {name}", table(["Route", "Purpose"], ([f"[`{title}`](#{anchor(title)})", prose(operation["summary"])]
                                                             for title, _, operation in routes))]
        for title, path, operation in routes:
            parts += [f"### {title}", prose(operation["description"])]
            if ":" in operation.get("x-grant", "") and any("account" in one for one in operation["security"]):
                parts.append(f"A console account needs the grant `{operation['x-grant']}`.")
            if (title, operation["description"]) in same:
                parts.append(f"Its fields are those of [the same route of the HTTP API](routes.md#{anchor(title)}).")
            else:
                parts += reference.route(path, operation)
    return page(SOURCE, [*parts, *reference.objects()])


def request_fields(operation: Json, reference: Reference) -> dict[str, list[str]]:
    schema = operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {})
    return {name.strip("`"): rest for name, *rest in reference.rows(schema, "", True)}


def fields_left_out(operation: Json, twin: "Json | None", api: Json) -> "list[str] | None":
    """The request fields that a client route lacks beside its twin on the HTTP API.  None if it differs in any other way."""
    def own_responses(route: Json) -> Json:
        return {code: response for code, response in route["responses"].items() if code != "default" and "$ref" not in response}

    if not twin or operation["description"] != twin["description"] or own_responses(operation) != own_responses(twin):
        return None
    if any(one not in twin["parameters"] for one in operation["parameters"]):
        return None
    ours, theirs = (request_fields(route, Reference(api, api)) for route in (operation, twin))
    if any(theirs.get(name) != row for name, row in ours.items()):
        return None
    names = [*(name for name in theirs if name not in ours),
             *(one["name"] for one in twin["parameters"] if one not in operation["parameters"])]
    return [name for name in names if name not in SET_BY_CLIENT_PORT]


def client_page(spec: Json, api: Json) -> str:
    """A route that routes.md describes gets one row, which carries its anchor.  Any other is described in full."""
    reference = Reference(spec, api)
    twins = {title: operation for title, _, operation in operations(api)}
    parts = [CLIENT, NOTATION, contents(spec)]
    for name, routes in sections_of(spec).items():
        rows, in_full = [], []
        for title, path, operation in routes:
            left_out, purpose = fields_left_out(operation, twins.get(title), api), prose(operation["summary"])
            if left_out is None:
                rows.append([f"[`{title}`](#{anchor(title)})", purpose])
                in_full += [f"### {title}", prose(operation["description"]), *reference.route(path, operation)]
                continue
            if left_out:
                purpose += " **Apps also leave out " + " and ".join(f"`{field}`" for field in left_out) + ".**"
            rows.append([f'<a id="{anchor(title)}"></a>[`{title}`](routes.md#{anchor(title)})', purpose])
        parts += [f"## {name}", table(["Route", "Purpose"], rows), *in_full]
    return page(SOURCE, [*parts, *reference.objects()])


def webhooks_page(spec: Json) -> str:
    reference = Reference(spec, api=spec)
    events = {name: methods["post"] for name, methods in spec["webhooks"].items()}
    parts = [WEBHOOKS, NOTATION.replace("a response", "a body"),
             table(["Event", "When"], ([f"[`{name}`](#{anchor(name)})", prose(event["description"].partition(". ")[0].rstrip("."))]
                                       for name, event in events.items()))]
    for name, event in events.items():
        parts += [f"## {name}", prose(event["description"]), *reference.body("Body", event["requestBody"]["content"], False)]
        if content := event["responses"]["200"].get("content"):
            parts += reference.body("Your response", content, False)
    return page(SOURCE, [*parts, *reference.objects()])


def main() -> bool:
    api, client, manager = descriptions()
    return write_or_check({"routes.md": routes_page(API, api, api), "client-routes.md": client_page(client, api),
                           "manager-routes.md": routes_page(MANAGER, manager, api), "webhooks.md": webhooks_page(api)})


if __name__ == "__main__":
    sys.exit(main())
