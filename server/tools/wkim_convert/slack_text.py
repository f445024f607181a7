"""Turns a Slack message into plain text: its markup, and the blocks, attachments and files that come with it."""

from __future__ import annotations

import itertools
import re
from typing import Any

from .emoji import emoji_of

Object = dict[str, Any]

# Markup within code and links is not markup, so these are set aside while the styles are removed.
LITERAL = re.compile(r"```\n?(?P<block>.+?)\n?```|`(?P<code>[^`\n]+)`|<(?P<link>[^<>\n]+)>|(?P<url>https?://[^\s<>*]+)"
                     r"|(?P<emoji>:[a-z0-9_+'-]{1,60}:(?::skin-tone-\d:)?)|(?P<mark>\x00)", re.DOTALL)
LINK = re.compile(r"<([^<>\n]+)>")
# Bold and italic. The tildes around struck words stay, since the text would say something else without them.
STYLES = [re.compile(rf"(?<![^\W_]|[{m}\\]){m}(?=[^\s{m}])([^{m}\n]+)(?<=\S){m}(?![^\W_]|{m})") for m in (r"\*", "_")]
TOKEN = re.compile(r"(?<=[?&])t=xox[^&\s|>]*&?")  # an export's links open every file without signing in


def text_in(value: object) -> str:
    return value if isinstance(value, str) else ""


def object_in(value: object) -> Object:
    return value if isinstance(value, dict) else {}


def objects_in(value: object) -> list[Object]:
    return [item for item in value if isinstance(item, dict)] if isinstance(value, list) else []


def unescaped(text: str) -> str:
    return text.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&")


def without_token(url: str) -> str:
    return TOKEN.sub("", url).rstrip("?&") if TOKEN.search(url) else url


def labelled(label: str, url: str) -> str:
    url = without_token(url)
    if not label or not url or without_token(label) == url:
        return url or label
    return label if re.sub(r"^\w+:(//)?", "", url) == label else f"{label} ({url})"


def is_preview(attachment: Object, message: Object) -> bool:
    """A link's preview is nobody's words, unlike a forwarded message or all that an app has sent."""
    previewed = attachment.get("original_url") or attachment.get("from_url")
    return bool(previewed and (message.get("text") or message.get("blocks")) and not attachment.get("is_share"))


def files_in(message: Object) -> list[Object]:
    """Its own files, and those of the messages that it forwards."""
    forwarded = [item for item in objects_in(message.get("attachments")) if not is_preview(item, message)]
    return [file for item in (message, *forwarded) for file in objects_in(item.get("files")) or objects_in([item.get("file")])]


def name_of(file: Object) -> str:
    return text_in(file.get("name")) or text_in(file.get("title"))


def name_and_link(file: Object) -> tuple[str, str]:
    url = text_in(file.get("permalink")) or text_in(file.get("url_private")) or text_in(file.get("external_url"))
    return name_of(file) or ("" if url else "(a file that Slack no longer has)"), without_token(url)


class Texts:
    def __init__(self) -> None:
        self.users: dict[str, str] = {}  # names by id
        self.channels: dict[str, str] = {}  # only public ones, since a reader may not know the others' names

    def link(self, inner: str) -> str:
        target, _, label = inner.partition("|")
        if target.startswith("@"):
            return "@" + (self.users.get(target[1:]) or unescaped(label).lstrip("@") or target[1:])
        if target.startswith("#"):
            return "#" + (self.channels.get(target[1:]) or unescaped(label) or target[1:])
        if target.startswith("!date"):
            return unescaped(label or target)
        if target.startswith("!"):
            return "@" + (unescaped(label).lstrip("@") or target[1:].rpartition("^")[2])
        if not re.match(r"[A-Za-z][\w+.-]*:", target):
            return f"<{unescaped(inner)}>"
        return labelled(unescaped(label), unescaped(target))

    def literal(self, found: re.Match[str]) -> str:
        kind = found.lastgroup or ""
        if kind == "link":
            return self.link(found[kind])
        if kind == "emoji":
            return emoji_of(found[kind][1:-1])
        parts = LINK.split(found[kind])
        return "".join(self.link(part) if n % 2 else unescaped(part) for n, part in enumerate(parts))

    def plain(self, markup: object) -> str:
        literals = []

        def set_aside(found: re.Match[str]) -> str:
            literals.append(self.literal(found))
            return "\x00"

        text = LITERAL.sub(set_aside, text_in(markup))
        for style in STYLES:
            text = style.sub(r"\1", text)
        return "".join(unescaped(part) + literal for part, literal in zip(text.split("\x00"), [*literals, ""], strict=False))

    def element(self, item: Object) -> str:
        """A block, or a part of one."""
        kind, text = text_in(item.get("type")), item.get("text")
        if kind == "mrkdwn":
            return self.plain(text)
        if kind in ("user", "channel", "usergroup", "broadcast"):
            sign = {"user": "@", "channel": "#"}.get(kind, "!")
            return self.link(sign + text_in(item.get(f"{kind}_id") or item.get("range")))
        if kind == "emoji":
            return emoji_of(text_in(item.get("name")))
        if kind == "date":
            return text_in(item.get("fallback"))
        if kind == "image":
            return labelled(text_in(item.get("alt_text")), text_in(item.get("image_url")))
        if kind in ("link", "button"):
            return labelled(text_in(text) or self.element(object_in(text)), text_in(item.get("url")))
        if isinstance(text, str):
            text = unescaped(text) if kind == "plain_text" else text
            return f"~{text}~" if object_in(item.get("style")).get("strike") else text
        if isinstance(rows := item.get("rows"), list):
            return "\n".join(" | ".join(map(self.element, objects_in(row))) for row in rows)
        # Slack adds kinds of blocks, so whatever a block contains is searched for text.
        inner = (objects_in(value if isinstance(value, list) else [value]) for value in item.values())
        parts = [*map(self.element, itertools.chain(*inner)), without_token(text_in(item.get("title_url")))]
        if kind in ("rich_text_section", "rich_text_quote", "rich_text_preformatted"):
            return "".join(parts).rstrip("\n")
        return "\n".join("• " + part if kind == "rich_text_list" else part for part in parts if part)

    def blocks(self, blocks: object) -> str:
        return "\n".join(filter(None, map(self.element, objects_in(blocks))))

    def attachment(self, item: Object) -> str:
        parts = [self.plain(item.get("pretext")), text_in(item.get("author_name")),
                 labelled(self.plain(item.get("title")), text_in(item.get("title_link"))), self.plain(item.get("text"))]
        for entry in objects_in(item.get("fields")):
            parts.append(": ".join(filter(None, (self.plain(entry.get("title")), self.plain(entry.get("value"))))))
        parts += [self.blocks(item.get("blocks")), without_token(text_in(item.get("image_url")))]
        return "\n".join(filter(None, parts)) or self.plain(item.get("fallback"))

    def message(self, message: Object, linked: list[Object]) -> str:
        """`linked` are the files of which only the name and link are carried."""
        text, blocks = self.plain(message.get("text")), objects_in(message.get("blocks"))
        # What a person types is in both `text` and `blocks`. For an app's blocks, `text` is only a summary.
        if not text or any(block.get("type") != "rich_text" for block in blocks):
            shown = self.blocks(blocks)
            typed = any(block.get("type") == "rich_text" for block in blocks)
            text = shown if (typed and shown) or text in shown else "\n".join(filter(None, (text, shown)))
        parts = [text]
        parts += [self.attachment(item) for item in objects_in(message.get("attachments")) if not is_preview(item, message)]
        parts += [labelled(name, url) for name, url in map(name_and_link, linked) if not url or url not in text]
        return "\n".join(filter(None, parts))
