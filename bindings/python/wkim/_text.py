"""The text of a stream, which arrives in pieces."""
import codecs
import contextlib
from collections.abc import Iterator

# A server may end a stream that gets no event for 45 s.  Writers post an empty delta while their model thinks, but
# not for ever.
KEEP_ALIVE_S = 15
SILENCE_S_MAX = 600


def character_start(text: bytes | bytearray, position: int) -> int:
    """The last position up to this one at which UTF-8 can be cut."""
    position = min(position, len(text))
    while position < len(text) and text[position] & 0xC0 == 0x80:
        position -= 1
    return position


class Pieces:
    """Joins a UTF-16 pair that a model has split between two pieces.  A half that stays alone becomes U+FFFD."""

    def __init__(self) -> None:
        self._decoder = codecs.getincrementaldecoder("utf-16-le")("replace")

    def encode(self, piece: str) -> bytes:
        """The UTF-8 of the characters that are complete now."""
        if not isinstance(piece, str):
            raise TypeError("a piece of a stream must be a str, not %s" % type(piece).__name__)
        return self._decoder.decode(piece.encode("utf-16-le", "surrogatepass")).encode()

    @contextlib.contextmanager
    def attempt(self) -> Iterator[None]:
        """Forgets the pieces of a block that fails, so that the program can repeat them."""
        state = self._decoder.getstate()
        try:
            yield
        except BaseException:
            self._decoder.setstate(state)
            raise

    def rest(self) -> bytes:
        """U+FFFD if the last piece has ended in a first half."""
        return self._decoder.decode(b"", final=True).encode()
