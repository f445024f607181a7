"""Sends the examples of a release's OpenAPI description to that release and to this build, and compares the answers.

Back-ends do not send the examples as written.  Their serialisers write null for what is not set, so each example also
goes out in those forms.  What the release accepts, this build must accept with an answer that fits the release's schema,
except where the change log has a step.  What it refuses must be refused alike.  The release's own test/api/test_docs.py
provides the data that the examples need.
"""
import copy
import importlib.util
import re
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

from releases import NEW, Case, srv, start

# The change log has a step for each of these forms, which this build refuses.
STEPS = (r"with null for (login_uid|uids?|channel_id|channel_type|channels|items|plugin_no|client_msg_nos?)$"
         r"|^/file/list as the back-end, with null")
NOW_ACCEPTED = "/message/pin as written, with null for the absent fields"
TOKEN = "token-of-the-examples"
Operation = dict[str, Any]
Outcome = tuple[int, str | None, list[str]]  # the status, the error's code, and where the answer leaves the schema


def extended(value: Any, schema: dict[str, Any]) -> Any:
    """Adds a null for each absent field to every object that the schema describes."""
    if isinstance(value, list):
        return [extended(item, schema.get("items", {})) for item in value]
    if not isinstance(value, dict) or not (fields := schema.get("properties")):
        return value
    return {**dict.fromkeys(fields), **{name: extended(member, fields.get(name, {})) for name, member in value.items()}}


def forms(written: Operation) -> Iterator[tuple[str, Operation]]:
    """Each form of the example, with its name."""
    content = written.get("requestBody", {}).get("content", {}).get("application/json", {})
    example, schema = content.get("example"), content.get("schema", {})
    optional = [name for name in example if name not in schema.get("required", ())] if isinstance(example, dict) else []
    bodies = {"as written": example}

    def with_body(body: Any) -> Operation:
        changed = copy.deepcopy(written)
        if content:
            changed["requestBody"]["content"]["application/json"]["example"] = body
        return changed

    if "login_uid" in optional:
        bodies["as the back-end"] = {name: value for name, value in example.items() if name != "login_uid"}
    for form, body in bodies.items():
        yield form, with_body(body)
        if (nulls := extended(body, schema)) != body:
            yield form + ", with null for the absent fields", with_body(nulls)
    for name in optional:
        yield f"with null for {name}", with_body({**example, name: None})


class Examples(Case):
    """The previous release, against this build with the same configuration."""

    longMessage = False

    def release_tests(self) -> ModuleType:
        spec = importlib.util.spec_from_file_location("release_docs", self.old.tree / "test/api/test_docs.py")
        assert spec and spec.loader
        module = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
        return module

    def prepared(self, docs: ModuleType, program: Path) -> Any:
        """The release's test case, with a server of this program that holds the examples' data."""
        case = docs.Docs()
        more = {"cluster": {"slotCount": 4}, "storage": {"sync": False}, "managerToken": TOKEN}
        case.serve = lambda options: start(program, self.serve(srv.merged(options, more), token=TOKEN, start=False))
        case.addCleanup = self.addCleanup
        case.begin()
        return case

    def test_both_builds_answer_alike(self) -> None:
        docs = self.release_tests()
        old, new = self.prepared(docs, self.old.server), self.prepared(docs, NEW)
        wrong, accepted = [], 0

        def outcome(case: Any, path: str, method: str, op: Operation) -> Outcome:
            status, answer = case.example(path, method, op)
            response = docs.resolved(old.spec, op["responses"].get(str(status), {}))
            schema = response.get("content", {}).get("application/json", {}).get("schema", {})
            misfits = [text for text in docs.differences(old.spec, schema, answer) if not text.endswith("is not described")]
            return status, answer.get("code") if status >= 400 and isinstance(answer, dict) else None, misfits

        for path, method, written in docs.operations(old.spec):
            once = path.startswith("/cluster/backup/stream")  # each step of a stream needs the one before it
            for form, op in list(forms(written))[:1 if once else None]:
                expected, got = outcome(old, path, method, op), outcome(new, path, method, op)
                accepted += expected[0] < 300
                is_alike = got[0] == expected[0] and expected[1] in (None, got[1]) and (expected[2] or not got[2])
                is_meant = re.search(STEPS, f"{path} {form}") if got[0] == 400 else f"{path} {form}" == NOW_ACCEPTED
                if not is_alike and not is_meant:
                    wrong.append(f"{method} {path} {form}: {got}, expected {expected}")
            if method != "GET":  # it may have removed what later examples need
                old.people()
                new.people()
        self.assertFalse(wrong, "\n".join(wrong))
        self.assertGreater(accepted, 300)
