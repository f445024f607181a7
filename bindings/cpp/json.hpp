// Internal: reads the JSON that the library itself writes, so that programs link only -lwkim. It
// does not validate, and is not meant for other input.
#ifndef WKIM_JSON_HPP
#define WKIM_JSON_HPP

#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace wkim {

namespace detail {

// A view of one value. A missing member reads as empty, 0 or false.
class Json {
public:
    explicit Json(std::string_view source = {}) : source_(source) {}

    std::string raw() const { return std::string(source_); }
    bool is_true() const { return source_ == "true" || source_ == "1"; }
    template <class T = uint64_t> T number(int base = 10) const
    {
        T value{};
        const char *begin = source_.data();
        std::from_chars(begin, begin + source_.size(), value, base);
        return value;
    }
    std::string text() const
    {
        constexpr std::string_view letters = "bfnrt", controls = "\b\f\n\r\t";
        std::string out;
        for (size_t i = 1; i + 1 < source_.size(); i++) {
            if (source_[i] != '\\') {
                out += source_[i];
            } else if (source_[++i] == 'u') {
                append_utf8(out, Json(source_.substr(i + 1, 4)).number<unsigned>(16));
                i += 4;
            } else {
                const size_t letter = letters.find(source_[i]);
                out += letter == std::string_view::npos ? source_[i] : controls[letter];
            }
        }
        return out;
    }
    std::string base64() const
    {
        constexpr std::string_view digits =
            "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
        std::string out;
        size_t bits = 0, count = 0;
        for (const char c : source_) {
            const size_t digit = digits.find(c);
            if (digit == std::string_view::npos)
                continue;
            bits = bits << 6 | digit;
            count += 6;
            if (count >= 8) {
                count -= 8;
                out += static_cast<char>(bits >> count);
            }
        }
        return out;
    }
    // The elements of an array, or the keys and values of an object in turn.
    std::vector<Json> items() const
    {
        std::vector<Json> all;
        size_t depth = 0, start = 1;
        bool in_string = false;
        for (size_t i = 0; i < source_.size(); i++) {
            const char c = source_[i];
            if (in_string || c == '"') {
                in_string ^= c == '"';
                i += c == '\\';
                continue;
            }
            const bool closes = c == '}' || c == ']';
            if (depth == 1 && (closes || c == ',' || c == ':' || c == ' ' || c == '\n')) {
                if (i > start)
                    all.emplace_back(source_.substr(start, i - start));
                start = i + 1;
            }
            depth += c == '{' || c == '[';
            depth -= closes;
        }
        return all;
    }
    Json operator[](std::string_view key) const
    {
        const std::vector<Json> all = items();
        for (size_t i = 0; i + 1 < all.size(); i += 2) {
            if (all[i].text() == key)
                return all[i + 1];
        }
        return Json();
    }

private:
    // The library writes no surrogate pairs.
    static void append_utf8(std::string &out, unsigned code)
    {
        if (code >= 0x800)
            out += static_cast<char>(0xE0 | code >> 12);
        if (code >= 0x80)
            out += static_cast<char>((code >= 0x800 ? 0x80 : 0xC0) | (code >> 6 & 0x3F));
        out += static_cast<char>(code >= 0x80 ? 0x80 | (code & 0x3F) : code);
    }
    std::string_view source_;
};

inline std::string json_string(std::string_view text)
{
    constexpr std::string_view hex = "0123456789abcdef";
    std::string out = "\"";
    for (const char c : text) {
        const size_t byte = static_cast<uint8_t>(c);
        if (c == '"' || c == '\\')
            out += '\\';
        if (byte < 0x20)
            out.append("\\u00").append({hex[byte >> 4], hex[byte & 15]});
        else
            out += c;
    }
    return out + '"';
}

} // namespace detail

} // namespace wkim
#endif
