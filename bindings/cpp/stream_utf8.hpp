// Internal: turns the bytes that a program writes to a stream into valid text.
//
// A model's tokens can end inside a character, but each event must be UTF-8. So the beginning of a
// character waits for the next bytes. As Unicode recommends, one U+FFFD replaces each invalid byte,
// or the beginning of a character that breaks off.
#ifndef WKIM_STREAM_UTF8_HPP
#define WKIM_STREAM_UTF8_HPP

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace wkim::detail {

inline constexpr std::string_view replacement_character = "\xef\xbf\xbd";

inline bool continues_character(char c) { return (static_cast<uint8_t>(c) & 0xc0) == 0x80; }

// The last position up to this one at which valid text can be cut.
inline size_t character_start(std::string_view text, size_t position)
{
    position = std::min(position, text.size());
    while (position < text.size() && continues_character(text[position]))
        position--;
    return position;
}

class Characters {
public:
    // The state before a call of add().
    struct Mark {
        uint64_t call;
        std::string incomplete;
    };
    Mark mark() const { return {calls_ + 1, incomplete_}; }

    // Returns the characters that are complete now.
    std::string add(std::string_view bytes)
    {
        std::string text;
        calls_++;
        for (const char c : bytes) {
            if (!incomplete_.empty() && !fits(c) && drop_incomplete())
                text += replacement_character;
            incomplete_ += c;
            const size_t length = length_after(incomplete_[0]);
            if (incomplete_.size() < length)
                continue;
            text += length ? std::string_view(incomplete_) : replacement_character;
            incomplete_.clear();
        }
        return text;
    }
    // Returns whether a character was incomplete.
    bool drop_incomplete() { return !std::exchange(incomplete_, {}).empty(); }

    // The call after this mark has failed. If the newest calls have all failed, the program can
    // repeat them from the first.
    void take_back(const Mark &mark)
    {
        if (last_failed_ + 1 != mark.call || !before_failures_)
            before_failures_ = mark.incomplete;
        last_failed_ = mark.call;
        if (mark.call != calls_)
            return;
        incomplete_ = *before_failures_;
        before_failures_.reset();
    }

private:
    // The bytes of a character that begins with c, or 0 if none does.
    static size_t length_after(char c)
    {
        const auto first = static_cast<uint8_t>(c);
        if (first < 0x80)
            return 1;
        if (first < 0xc2 || first > 0xf4)
            return 0;
        if (first < 0xe0)
            return 2;
        return first < 0xf0 ? 3 : 4;
    }
    // The second byte rules out overlong forms, surrogates and numbers beyond U+10FFFF.
    bool fits(char c) const
    {
        const auto first = static_cast<uint8_t>(incomplete_[0]), next = static_cast<uint8_t>(c);
        const bool is_ruled_out = (first == 0xe0 && next < 0xa0) ||
                                  (first == 0xed && next > 0x9f) ||
                                  (first == 0xf0 && next < 0x90) || (first == 0xf4 && next > 0x8f);
        return continues_character(c) && (incomplete_.size() > 1 || !is_ruled_out);
    }

    std::string incomplete_;
    std::optional<std::string> before_failures_;
    uint64_t calls_ = 0, last_failed_ = 0;
};

} // namespace wkim::detail
#endif
