"""A consumer of the change feed that keeps its rows in a dict, by the rules of docs/features/feed.md."""
import base64


class Sink:
    def __init__(self, server, limit=0):
        self.server, self.limit = server, limit
        self.cursors = dict.fromkeys(range(self.read(cursors=[])["slot_count"]), "")
        self.rows, self.kinds = {}, []

    def read(self, **body):
        status, answer = self.server.post("/feed/read", body, timeout=60)
        assert status == 200, answer
        return answer

    def pages(self, **more):
        cursors = [{"slot": slot, "cursor": cursor} for slot, cursor in self.cursors.items()]
        return self.read(cursors=cursors, limit=self.limit, **more)["slots"]

    def step(self, **more):
        """Applies one page of every slot, and returns whether there are more."""
        pages = self.pages(**more)
        for page in pages:
            assert not (page.get("error") or page["expired"] or page["epoch_changed"]), page
            assert len(page["changes"]) <= (self.limit or 1000)
            for change in page["changes"]:
                self.apply(change)
            self.cursors[page["slot"]] = page["cursor"]
        return any(page["more"] for page in pages)

    def drain(self):
        assert any(not self.step() for _ in range(5000)), "the feed does not end"
        return self

    def delete(self, kinds, channel, matches):
        self.rows = {k: v for k, v in self.rows.items() if not (k[0] in kinds and k[1] == channel and matches(k[2]))}

    def apply(self, change):
        kind = change["kind"]
        self.kinds.append(kind)
        if kind in ("copy_begin", "copy_end"):
            return
        channel, data = change["channel_id"], change["data"]
        key = (kind, channel, *change["key"].values())
        if data is None:
            self.rows.pop(key, None)
        else:
            self.rows[key] = data
        if kind == "members_cleared":
            self.delete(("member", "read"), channel, lambda _: True)
        elif kind == "channel":
            self.delete(("message", "reaction"), channel, lambda seq: int(seq) <= int(data["floor"]))
        elif kind == "message" and (data is None or data.get("revoke")):
            self.delete(("reaction",), channel, lambda seq: seq == key[2])

    def of(self, kind, channel):
        return {k[2:]: v for k, v in self.rows.items() if k[:2] == (kind, channel)}

    def texts(self, channel):
        return {int(k[0]): base64.b64decode(v["payload"]).decode() for k, v in self.of("message", channel).items()}
