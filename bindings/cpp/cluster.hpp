// Status and changes of the cluster (wkim/node.h). A single node is a cluster of one.
#ifndef WKIM_CLUSTER_HPP
#define WKIM_CLUSTER_HPP

#include "core.hpp"
#include "json.hpp"

namespace wkim {

struct ClusterStatus {
    struct Member {
        uint32_t id;
        std::string state; // "joining", "active" or "leaving"
        bool reachable;
        uint32_t replicas, leads; // slots that it stores, and that it serves
        std::string addresses;
    };
    struct Slot {
        uint32_t id, leader;
        std::vector<uint32_t> replicas{};
    };
    // An unfinished change or a fault.
    struct Wait {
        std::string key, text; // for programs, and for people
        uint32_t node;         // 0 if it concerns no single node
    };
    uint32_t self, controller;
    std::string json; // the full document, as in GET /cluster/status
    std::vector<Member> nodes{};
    std::vector<Slot> slots{};
    std::vector<Wait> waits{};
};

struct Replication {
    uint32_t count;
    uint32_t per_slot; // the count, limited by the number of nodes
    uint32_t pending;  // replicas yet to be added or removed
    uint32_t changing; // Raft groups whose members are changing
    uint32_t zones;
    uint32_t survives_nodes, survives_zones; // how many more can fail now
};

// The answer of `wkim-server status --ok-to-stop`.
struct StopAnswer : detail::Growing {
    uint32_t node = 0;
    bool may_stop = false;
    bool settled = false; // all slots are served, no change is pending, and there is no fault
    std::string reason;   // why it may not be stopped

    static StopAnswer from_reply(const wkim_reply *r)
    {
        const detail::Json json(view(wkim_reply_json(r)));
        return {{},
                json["node"].number<uint32_t>(),
                json["may_stop"].is_true(),
                json["settled"].is_true(),
                json["reason"].text()};
    }
};

// The latest pass over this node's data, and what is wrong now, as in GET /cluster/verify.
struct Verification : detail::Growing {
    std::string state; // "idle", "running" or "done"
    uint64_t started_ms = 0, finished_ms = 0, last_pass_ms = 0;
    uint64_t tables_checked = 0, slots_compared = 0, slots_left = 0, differences = 0;
    uint64_t damaged_tables = 0, damaged_slots = 0, disputed_slots = 0, lossy_slots = 0;
    uint64_t aside_slots = 0;

    bool done() const { return state == "done"; }
    static Verification from_reply(const wkim_reply *r)
    {
        const detail::Json json(view(wkim_reply_json(r)));
        const auto get = [&](const char *name) { return json[name].number(); };
        return {{},
                json["state"].text(),
                get("started_ms"),
                get("finished_ms"),
                get("last_pass_ms"),
                get("tables_checked"),
                get("slots_compared"),
                get("slots_left"),
                get("differences"),
                get("damaged_tables"),
                get("damaged_slots"),
                get("disputed_slots"),
                get("lossy_slots"),
                get("aside_slots")};
    }
};

// What a recovery does.
struct RecoveryPlan : detail::Growing {
    // A slot without a majority, and the survivor that continues it.
    struct Slot : detail::Growing {
        uint32_t slot = 0, node = 0;
        std::string replica; // "intact", "lossy", "partial" or "empty"
    };
    uint32_t controller = 0;       // the node that continues the cluster metadata
    std::string text;              // the plan in English, with what can be lost
    std::vector<uint32_t> nodes{}; // whose data is given up
    std::vector<Slot> slots{};

    static RecoveryPlan from_reply(const wkim_reply *r)
    {
        const detail::Json json(view(wkim_reply_json(r)));
        const auto number = [](detail::Json value) { return value.number<uint32_t>(); };
        RecoveryPlan plan{{}, number(json["controller"]), json["text"].text()};
        for (const detail::Json &node : json["nodes"].items())
            plan.nodes.push_back(number(node));
        for (const detail::Json &s : json["slots"].items())
            plan.slots.push_back({{}, number(s["slot"]), number(s["node"]), s["replica"].text()});
        return plan;
    }
};

class Cluster {
public:
    explicit Cluster(Caller &caller) : caller_(caller) {}

    Result<ClusterStatus> status() const
    {
        char *text = nullptr;
        const Result<> r = caller_.now(wkim_node_cluster, &text);
        const std::unique_ptr<char, Release<wkim_text_free>> owner(text);
        if (!text)
            return r.error();
        return parse(detail::Json(text));
    }
    Result<Replication> replication() const
    {
        const Result<ClusterStatus> all = status();
        if (!all)
            return all.error();
        const detail::Json object = detail::Json(all->json)["replication"];
        const auto get = [&](const char *name) { return object[name].number<uint32_t>(); };
        return Replication{get("count"),         get("per_slot"), get("pending"),
                           get("changing"),      get("zones"),    get("survives_nodes"),
                           get("survives_zones")};
    }
    // Succeeds if a load balancer should send clients to this node, by the rule of /readyz.
    Result<> check_ready() const { return caller_.now(wkim_node_check_ready); }
    // Whether every slot has a leader. For a readiness probe, use check_ready().
    bool ready() const { return caller_.native() && wkim_node_ready(caller_.native()); }
    // The feature level; 0 if the node is closed.
    uint32_t level() const { return caller_.native() ? wkim_node_level(caller_.native()) : 0; }
    // Indexed by slot number. `path` is valid until the node is closed.
    Result<std::vector<wkim_slot_info>> slot_health() const
    {
        if (!caller_.native())
            return detail::closed();
        uint32_t total = 0;
        wkim_node_slots_ready(caller_.native(), &total);
        std::vector<wkim_slot_info> slots(total, WKIM_INIT(wkim_slot_info));
        for (uint32_t i = 0; i < total; i++) {
            if (const Result<> r = caller_.now(wkim_node_slot, i, &slots[i]); !r)
                return r.error();
        }
        return slots;
    }

    // A change is answered once it is accepted, and status() shows its progress. See enum
    // wkim_cluster_change.
    Call<> drain(uint32_t node) { return change(WKIM_CLUSTER_LEAVE, node); }
    Call<> cancel_drain(uint32_t node) { return change(WKIM_CLUSTER_STAY, node); }
    Call<> remove(uint32_t node) { return change(WKIM_CLUSTER_REMOVE, node); }
    Call<> discard(uint32_t node) { return change(WKIM_CLUSTER_DISCARD, node); }
    Call<> set_leader(uint32_t slot, uint32_t node)
    {
        return change(WKIM_CLUSTER_LEAD, node, slot);
    }
    Call<> move_replica(uint32_t slot, uint32_t from, uint32_t to)
    {
        return change(WKIM_CLUSTER_MOVE, from, slot, to);
    }
    Call<> set_replicas(uint32_t count) { return change(WKIM_CLUSTER_REPLICAS, 0, 0, count); }
    Call<> proceed() { return change(WKIM_CLUSTER_PROCEED, 0); }
    Call<> upgrade() { return change(WKIM_CLUSTER_UPGRADE, 0); }

    // Continues a cluster that has lost a majority for good, as `wkim-server recover` does. Name
    // all nodes whose data is lost. Writes that have reached no survivor are lost, so first show a
    // person the text of a call with WKIM_RECOVER_DRY_RUN. See enum wkim_recover_flags.
    Call<RecoveryPlan> recover(const std::vector<uint32_t> &lost, uint32_t flags = 0)
    {
        return caller_.call<RecoveryPlan>(wkim_node_recover, lost.data(), lost.size(), flags);
    }

    // Whether this node may be stopped now. It reserves nothing, so ask one node at a time.
    Call<StopAnswer> may_stop() { return caller_.call<StopAnswer>(wkim_node_may_stop); }
    // Starts a pass that checks this node's files and replicas. Ask verification() until done().
    Call<Verification> verify() { return verifier(WKIM_VERIFY_START); }
    Call<Verification> verification() { return verifier(WKIM_VERIFY_STATUS); }
    // Merges replicas that differ, as `wkim-server verify --merge` does.
    Call<Verification> merge_replicas() { return verifier(WKIM_VERIFY_MERGE); }

    // Asks all discovery providers now, for example after a watch saw a change.
    void refresh_discovery()
    {
        if (caller_.native())
            wkim_node_discovery_changed(caller_.native());
    }
    // Options::discover is named "application". Names are valid until the node is closed.
    std::vector<wkim_discovery_info> discovery_providers() const
    {
        std::vector<wkim_discovery_info> all;
        wkim_discovery_info info = WKIM_INIT(wkim_discovery_info);
        for (uint32_t i = 0; caller_.now(wkim_node_discovery_info, i, &info); i++)
            all.push_back(info);
        return all;
    }

private:
    Call<Verification> verifier(wkim_verify_action action)
    {
        return caller_.call<Verification>(wkim_node_verify, action);
    }
    Call<> change(wkim_cluster_change what, uint32_t node, uint32_t slot = 0, uint32_t to = 0)
    {
        return caller_.call<Done>(wkim_node_cluster_change, what, node, slot, to);
    }
    static ClusterStatus parse(detail::Json root)
    {
        const auto number = [](detail::Json value) { return value.number<uint32_t>(); };
        ClusterStatus out{number(root["node"]), number(root["controller"]), root.raw()};
        for (const detail::Json &n : root["nodes"].items())
            out.nodes.push_back({number(n["id"]), n["state"].text(), n["linked"].is_true(),
                                 number(n["replicas"]), number(n["leads"]), n["addresses"].text()});
        for (const detail::Json &s : root["slots"].items()) {
            out.slots.push_back({number(s["id"]), number(s["leader"])});
            for (const detail::Json &replica : s["replicas"].items())
                out.slots.back().replicas.push_back(number(replica));
        }
        for (const detail::Json &w : root["waits"].items())
            out.waits.push_back({w["key"].text(), w["text"].text(), number(w["node"])});
        return out;
    }
    Caller &caller_;
};

} // namespace wkim
#endif
