"""Sends the examples of a release's OpenAPI description to that release and to this build, and compares the answers.

Back-ends do not send the examples as written.  Their serialisers write null for what is not set, and their
request classes carry fields of their own.  So each example also goes out in those forms.  What the release accepts,
this build must accept with an answer that fits the release's schema.  What it refuses must be refused alike, except
that unknown fields may be ignored.  The release's own test/api/test_docs.py provides the data that the examples need.
"""
import copy
import importlib.util
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

from releases import NEW, Case, srv, start

UNKNOWN = {"login_ip": "192.0.2.1", "log_uuid": "5f0c", "login_time": 1800000000, "operator_uid": "staff", "trace": {"id": [1]}}
UNKNOWN_PARAMETER = {"name": "login_ip", "in": "query", "example": "192.0.2.1"}
WITH_UNKNOWN = ", with unknown fields"
Operation = dict[str, Any]
Outcome = tuple[int, str | None, list[str]]  # the status, the error's code, and where the answer leaves the schema


def extended(value: Any, schema: dict[str, Any], unknown: bool) -> Any:
    """Adds unknown fields, or else a null for each absent field, to every object that the schema describes."""
    if isinstance(value, list):
        return [extended(item, schema.get("items", {}), unknown) for item in value]
    if not isinstance(value, dict) or not (fields := schema.get("properties")):
        return value
    more = {name: text for name, text in UNKNOWN.items() if name not in fields} if unknown else dict.fromkeys(fields)
    return {**more, **{name: extended(member, fields.get(name, {}), unknown) for name, member in value.items()}}


def forms(written: Operation) -> Iterator[tuple[str, Operation]]:
    """Each form of the example, with its name.  One with unknown fields follows the same form without them."""
    content = written.get("requestBody", {}).get("content", {}).get("application/json", {})
    example, schema = content.get("example"), content.get("schema", {})
    optional = [name for name in example if name not in schema.get("required", ())] if isinstance(example, dict) else []
    bodies = {"as written": example}

    def with_body(body: Any, *parameters: dict[str, str]) -> Operation:
        changed = copy.deepcopy(written)
        changed["parameters"] += parameters
        if content:
            changed["requestBody"]["content"]["application/json"]["example"] = body
        return changed

    if "login_uid" in optional:
        bodies["as the back-end"] = {name: value for name, value in example.items() if name != "login_uid"}
    for form, body in bodies.items():
        yield form, with_body(body)
        yield form + WITH_UNKNOWN, with_body(extended(body, schema, unknown=True), UNKNOWN_PARAMETER)
        if (nulls := extended(body, schema, unknown=False)) != body:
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
        more = {"cluster": {"slotCount": 4}, "storage": {"sync": False}}
        case.serve = lambda options: start(program, self.serve(srv.merged(options, more), start=False))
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
            expected = {}
            once = path.startswith("/cluster/backup/stream")  # each step of a stream needs the one before it
            for form, op in list(forms(written))[:1 if once else None]:
                expected[form], got = outcome(old, path, method, op), outcome(new, path, method, op)
                accepted += expected[form][0] < 300
                if form.endswith(WITH_UNKNOWN) and expected[form][0] == 400 and got[0] != 400:
                    expected[form] = expected[form.removesuffix(WITH_UNKNOWN)]
                if got[:2] != expected[form][:2] or (got[2] and not expected[form][2]):
                    wrong.append(f"{method} {path} {form}: {got}, expected {expected[form]}")
            if method != "GET":  # it may have removed what later examples need
                old.people()
                new.people()
        self.assertFalse(wrong, "\n".join(wrong))
        self.assertGreater(accepted, 400)
