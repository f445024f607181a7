// The application's own records, replicated and linearizable (wkim/store.h).
#ifndef WKIM_STORE_HPP
#define WKIM_STORE_HPP

#include "core.hpp"

namespace wkim {

struct Record {
    std::string partition, key, value;
    uint64_t version; // never 0; grows with each write

    static Record from_reply(const wkim_reply *r, size_t i = 0)
    {
        const wkim_record &record = *wkim_reply_record(r, i);
        return {detail::text(record.partition), detail::text(record.key),
                detail::text(record.value), record.version};
    }
};

// One partition. Name it by a uid or group id to keep it in that user's or group's slot.
class Store {
public:
    Store(Caller &caller, std::string_view partition) : caller_(caller), partition_(partition) {}

    // Fails with WKIM_ENOTFOUND if there is none.
    Call<Record> get(std::string_view key)
    {
        return caller_.call<Record>(wkim_store_get, partition_, key);
    }
    // The result has the new version and no value.
    Call<Record> put(std::string_view key, Bytes value)
    {
        return caller_.call<Record>(wkim_store_put, partition_, key, value);
    }
    Call<> remove(std::string_view key)
    {
        return caller_.call<Done>(wkim_store_delete, partition_, key);
    }
    // These fail with WKIM_ECONFLICT unless the record has this version; 0 means absent.
    Call<Record> compare_and_swap(std::string_view key, uint64_t version, Bytes value)
    {
        return caller_.call<Record>(wkim_store_compare_and_swap, partition_, key, version, value);
    }
    Call<> compare_and_remove(std::string_view key, uint64_t version)
    {
        return caller_.call<Done>(wkim_store_compare_and_delete, partition_, key, version);
    }
    // In key order. Continue with the page's cursor while it says `more`.
    Call<Page<Record>> scan(std::string_view prefix = {}, std::string_view cursor = {},
                            uint32_t limit = 0)
    {
        return caller_.call<Page<Record>>(wkim_store_scan, partition_, prefix, cursor, limit);
    }

private:
    Caller &caller_;
    std::string partition_;
};

} // namespace wkim
#endif
