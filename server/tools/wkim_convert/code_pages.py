"""Tells in which legacy encodings a sample reads as ordinary text.

Nearly any bytes are valid in every code page, so a reading fits only if its letters belong to one language, or else
to two. Czech read as Windows-1252 mixes Danish, Italian and French letters, and so does not fit."""

from __future__ import annotations

import itertools
import re
from collections import Counter

# The letters beyond ASCII of each language. Every language in Latin script borrows words with "é".
WESTERN = ("äöüß", "àâæçèêëîïôœùûüÿ", "áíñóúü", "áàâãçêíóôõúü", "àèìòù", "àçèíïòóúü", "åäö", "åæø", "èëïöüó", "áðíóúýþæö", "äöõüšž")
LATIN = {
    "cp1252": WESTERN,
    "cp1250": ("äöüß", "áčďěíňóřšťúůýž", "áäčďíĺľňóôŕšťúýž", "ąćęłńóśźż", "áíóöőúüű", "čćđšž", "ăâîşţ"),
    "cp1254": ("âçğıîöşûüİ",),
    "cp1257": ("ąčęėįšųūž", "āčēģīķļņšūž", "äöõüšž"),
}
VIETNAMESE = "àáâăèêíóôơùúưđ\u0300\u0301\u0303\u0309\u0323"
OTHER_SCRIPTS = {"cp1251": "\u0400-\u04ff", "cp1253": "\u0386-\u03ce", "cp1255": "\u05d0-\u05ea", "cp1256": "\u0621-\u0652"}
SIGNS = "\xa0–—‘’‚“”„…‹›«»€°¡¿²™®©§•´·ºªµ"
WORD = re.compile(rf"[^\x00-@\[-`{{-\x7f{SIGNS}]+")
WORDS_OF_ONE_LETTER = "àáéèåíóøöúőîê"
SHARE = 0.85  # of the letters, which leaves room for foreign names
NOT_WESTERN = re.compile(r"[À-ÿ]{4}|[A-Za-z][¹³¼½¾¿¶±¤¦¨¯¸×÷][a-z]|[^\x00-\x7f\xa0]{5}")
CHINESE = re.compile(r"[\u4e00-\u9fff]")


def decoded(data: bytes, encoding: str) -> str:
    try:
        return data.decode(encoding)
    except UnicodeError:
        return ""


def words_beyond_ascii(text: str) -> list[str]:
    return [word for word in WORD.findall(text) if not word.isascii()]


def foreign_letters(text: str, alphabets: tuple[str, ...], languages: int) -> int | None:
    """How many letters the best choice of that many languages leaves unexplained, or None if they are too many."""
    letters: Counter[str] = Counter()
    for word in words_beyond_ascii(text):
        if len(word) > 1 or word.lower() in WORDS_OF_ONE_LETTER:
            letters.update(letter for letter in word if not letter.isascii())
        elif word.isalpha():
            letters["?"] += 1  # such as the "Ł5" that a price in pounds becomes in Windows-1250
    mixes = ("é" + "".join(mix) for mix in itertools.combinations_with_replacement(alphabets, languages))
    known = max(sum(count for letter, count in letters.items() if letter in mix + mix.upper()) for mix in mixes)
    return sum(letters.values()) - known if text and known >= SHARE * sum(letters.values()) else None


def latin_pages(sample: bytes, languages: int) -> list[str]:
    """A reading with clearly more foreign letters than another one does not fit."""
    texts = {name: decoded(sample, name) for name in LATIN}
    if NOT_WESTERN.search(texts["cp1252"]):
        del texts["cp1252"]
    counts = {name: n for name, text in texts.items() if (n := foreign_letters(text, LATIN[name], languages)) is not None}
    return [name for name, count in counts.items() if count <= 2 * min(counts.values()) + 1]


def is_in_script(text: str, letters: str) -> bool:
    words = words_beyond_ascii(text)
    native = [word for word in words if re.fullmatch(f"[{letters}]+", word) and word[1:] in (word[1:].lower(), word.upper()[1:])]
    return any(len(word) > 1 for word in native) and len(native) >= SHARE * len(words)


def is_chinese(sample: bytes) -> bool:
    """Nearly all characters are common ones, and most stand beside another, unlike two accents within a word."""
    text = decoded(sample, "gb18030")
    codes = [letter.encode("gb18030") for letter in CHINESE.findall(text)]
    common = [code[0] for code in codes if 0xB0 <= code[0] <= 0xD7 and code[1] >= 0xA1]
    within_words = len(re.findall(r"[A-Za-z][\u4e00-\u9fff][A-Za-z]", text))
    return bool(codes) and len(common) >= 0.8 * len(codes) and within_words < len(codes) / 2


def is_japanese(sample: bytes) -> bool:
    text = decoded(sample, "cp932")
    return len(re.findall(r"[\u3041-\u30ff]", text)) > len(re.findall(r"[^\x00-\x7f]", text)) / 4


def is_traditional_chinese(sample: bytes) -> bool:
    codes = [letter.encode("cp950") for letter in CHINESE.findall(decoded(sample, "cp950"))]
    return bool(codes) and sum(0xA4 <= code[0] <= 0xC6 for code in codes) >= 0.9 * len(codes)


def is_korean(sample: bytes) -> bool:
    text = decoded(sample, "euc-kr")
    return len(re.findall(r"[\uac00-\ud7a3]", text)) > 9 * len(CHINESE.findall(text))


def is_vietnamese(sample: bytes) -> bool:
    text = decoded(sample, "cp1258")
    return bool(re.search("[đư]", text)) and foreign_letters(text, (VIETNAMESE,), 1) is not None


def fitting(sample: bytes) -> list[str]:
    """Of encodings that give the same text, only the first is listed."""
    tests = {"gb18030": is_chinese, "cp932": is_japanese, "cp950": is_traditional_chinese, "cp949": is_korean,
             "cp1258": is_vietnamese}
    others = [name for name, fits in tests.items() if fits(sample)]
    others += [name for name, letters in OTHER_SCRIPTS.items() if is_in_script(decoded(sample, name), letters)]
    latin = latin_pages(sample, 1)
    if not latin and not others:
        latin = latin_pages(sample, 2)
    by_text: dict[str, str] = {}
    for name in latin + others:
        by_text.setdefault(sample.decode(name), name)
    return list(by_text.values())


def likely(sample: bytes) -> list[str]:
    """The encodings to offer when none fits. The package charset_normalizer knows many more than this file."""
    try:
        from charset_normalizer import from_bytes  # type: ignore[import-not-found, unused-ignore]
        detected = [match.encoding for match in itertools.islice(from_bytes(sample), 2)]
    except ImportError:
        detected = []
    common = "cp1252", "cp1250", "cp1251", "gb18030", "cp950", "cp949", "cp874"
    return [name for name in dict.fromkeys((*detected, *common)) if decoded(sample, name)]
