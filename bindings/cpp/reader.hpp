// Reads the data directory of a stopped node, or a backup, in constant memory (wkim/store.h).
#ifndef WKIM_READER_HPP
#define WKIM_READER_HPP

#include <iterator>

#include "core.hpp"

namespace wkim {

// A single-pass range. Items are the C structs, valid until the cursor moves; view() reads their
// slices. A range-for throws on a read error, while next() returns it.
template <class T> class StoreCursor {
public:
    // The next item, or null at the end.
    Result<const T *> next()
    {
        if (!cursor_)
            return error_;
        if (const Result<> r = check(wkim_store_cursor_next(cursor_.get())); !r)
            return r.error();
        return current_(cursor_.get());
    }

    struct Iterator {
        using value_type = T;
        using difference_type = std::ptrdiff_t;

        const T &operator*() const { return *item; }
        Iterator &operator++()
        {
            item = cursor->next().value();
            return *this;
        }
        void operator++(int) { ++*this; }
        bool operator==(std::default_sentinel_t) const { return !item; }

        StoreCursor *cursor;
        const T *item;
    };
    Iterator begin() { return {this, next().value()}; }
    std::default_sentinel_t end() const { return {}; }

private:
    friend class StoreReader;
    using Current = const T *(*)(const wkim_store_cursor *);

    StoreCursor(wkim_store *store, wkim_store_kind kind, Current current, std::string_view id = {},
                uint8_t type = 0)
        : current_(current)
    {
        wkim_store_cursor *opened = nullptr;
        error_ = check(wkim_store_cursor_open(&opened, store, kind, slice(id), type)).error();
        cursor_.reset(opened);
    }
    Current current_;
    std::unique_ptr<wkim_store_cursor, Release<wkim_store_cursor_close>> cursor_;
    Error error_;
};

// No node can start on the directory while a reader or one of its cursors exists. Use them from one
// thread at a time.
class StoreReader {
public:
    // scratch_dir (by default the temporary directory) needs room for the unpacked backup or the
    // node's log.
    static Result<StoreReader> open(const std::string &dir, const std::string &scratch_dir = {})
    {
        if (detail::has_nul(dir) || detail::has_nul(scratch_dir))
            return detail::nul();
        wkim_store *store = nullptr;
        if (const int code = wkim_store_open(&store, dir.c_str(),
                                             scratch_dir.empty() ? nullptr : scratch_dir.c_str()))
            return Error::last(code);
        return StoreReader(store);
    }
    wkim_store_info info() const { return *wkim_store_get_info(store_.get()); }

    // Without an argument these select everything. A person channel is named "a@b".
    StoreCursor<wkim_store_channel> channels()
    {
        return {store_.get(), WKIM_STORE_CHANNELS, wkim_store_cursor_channel};
    }
    StoreCursor<wkim_store_member> members(Channel c = {})
    {
        return {store_.get(), WKIM_STORE_MEMBERS, wkim_store_cursor_member, c.id, c.kind()};
    }
    StoreCursor<wkim_message> messages(Channel c = {})
    {
        return {store_.get(), WKIM_STORE_MESSAGES, wkim_store_cursor_message, c.id, c.kind()};
    }
    StoreCursor<wkim_store_user> users()
    {
        return {store_.get(), WKIM_STORE_USERS, wkim_store_cursor_user};
    }
    StoreCursor<wkim_store_conversation> conversations(std::string_view uid = {})
    {
        return {store_.get(), WKIM_STORE_CONVERSATIONS, wkim_store_cursor_conversation, uid};
    }
    StoreCursor<wkim_record> records(std::string_view partition = {})
    {
        return {store_.get(), WKIM_STORE_RECORDS, wkim_store_cursor_record, partition};
    }

private:
    explicit StoreReader(wkim_store *store) : store_(store) {}
    std::unique_ptr<wkim_store, Release<wkim_store_close>> store_;
};

} // namespace wkim
#endif
