package client

import (
	"strings"
	"unicode/utf8"
)

// wholeCharacters returns the valid text that a writer's bytes give so far, and the bytes of a
// character that the next ones may complete. As Unicode recommends, one U+FFFD replaces each invalid
// byte, or the beginning of a character that breaks off.
func wholeCharacters(bytes string) (text, incomplete string) {
	if utf8.ValidString(bytes) {
		return bytes, ""
	}
	var valid strings.Builder
	for utf8.FullRuneInString(bytes) {
		character, size := utf8.DecodeRuneInString(bytes)
		for size < len(bytes) && !utf8.FullRuneInString(bytes[:size+1]) {
			size++
		}
		valid.WriteRune(character)
		bytes = bytes[size:]
	}
	return valid.String(), bytes
}
