// Erasing users, scrubbing files and the health verdict (wkim/user.h, wkim/node.h).
#ifndef WKIM_OPERATIONS_HPP
#define WKIM_OPERATIONS_HPP

#include "core.hpp"
#include "json.hpp"

namespace wkim {

struct Erasure : wkim_erasure, detail::Growing {
    bool done() const { return finished_ms != 0; }
    static Erasure from_reply(const wkim_reply *r) { return {*wkim_reply_erasure(r), {}}; }
};

struct HealthProblem : detail::Growing {
    std::string key, severity, text, advice;
    uint64_t node = 0; // 0: the whole cluster
    uint64_t since_ms = 0;
};

struct Health : detail::Growing {
    std::string verdict; // healthy, degraded or critical
    bool ready = false;  // of the node that answers
    std::vector<HealthProblem> reasons;

    static Health from_reply(const wkim_reply *r)
    {
        const detail::Json json(view(wkim_reply_json(r)));
        Health out{{}, json["verdict"].text(), json["ready"].is_true(), {}};
        for (const detail::Json &j : json["reasons"].items())
            out.reasons.push_back({{},
                                   j["key"].text(),
                                   j["severity"].text(),
                                   j["text"].text(),
                                   j["advice"].text(),
                                   j["node"].number(),
                                   j["since_ms"].number()});
        return out;
    }
};

class Operations {
public:
    explicit Operations(Caller &caller) : caller_(caller) {}

    // Starts erasing a user with their messages and memberships, for good.
    Call<> erase_user(std::string_view uid) { return caller_.call<Done>(wkim_user_erase, uid); }
    // Its progress, or WKIM_ENOTFOUND.
    Call<Erasure> erasure(std::string_view uid)
    {
        return caller_.call<Erasure>(wkim_user_erasure, uid);
    }
    // Ends when all that has been deleted so far has left this node's files.
    Call<> scrub() { return caller_.call<Done>(wkim_node_scrub); }
    // The verdict on the whole cluster. Needs a Service.
    Call<Health> health() { return caller_.call<Health>(wkim_node_health); }

private:
    Caller &caller_;
};

} // namespace wkim
#endif
