// A member of a cluster that is operated without wkim-server. Run three copies, as
// test/bindings/operators.py does:
//
//   cluster DATA_DIR [KEY=VALUE...]                   then commands on the standard input:
//       wait, proceed, plan NODE..., recover NODE..., may-stop, stop, verify, send TEXT, history
//   cluster --export BUNDLE DATA_DIR
//   cluster --import BUNDLE DATA_DIR [KEY=VALUE...]
#include <wkim/wkim.hpp>

#include <iostream>
#include <sstream>

using namespace std::chrono_literals;
using Arguments = std::span<const std::string>;

static wkim::Options options_of(Arguments arguments)
{
    wkim::Options options{.data_dir = arguments[0]};
    for (const std::string &setting : arguments.subspan(1)) {
        const size_t equals = setting.find('=');
        options.config.push_back({setting.substr(0, equals), setting.substr(equals + 1)});
    }
    return options;
}

static std::string await_ready(wkim::Node &node)
{
    const wkim::Result<> ready = node.wait_ready(1s);
    if (ready)
        return "ready";
    if (ready.error().code != WKIM_EAGAIN)
        throw wkim::Exception(ready.error());
    const wkim::ClusterStatus status = wkim::Cluster(node).status().value();
    std::string texts;
    for (const auto &wait : status.waits)
        texts += (texts.empty() ? "" : "; ") + wait.text;
    return "waiting: " + texts;
}

static std::string stop_when_safe(wkim::Node &node)
{
    while (!wkim::Cluster(node).may_stop().get().may_stop)
        node.poll(100ms);
    node.close().value();
    return "stopped";
}

static std::string verify(wkim::Node &node)
{
    wkim::Cluster cluster(node);
    wkim::Verification pass = cluster.verify().get();
    while (!pass.done()) {
        node.poll(100ms);
        pass = cluster.verification().get();
    }
    return "verified: " + std::to_string(pass.slots_compared) + " slots, " +
           std::to_string(pass.differences) + " differences";
}

// A person reads the plan before the data of these nodes is given up.
static std::string recover(wkim::Node &node, std::istringstream words)
{
    std::string command;
    std::vector<uint32_t> lost;
    words >> command;
    for (uint32_t id = 0; words >> id;)
        lost.push_back(id);
    const wkim::RecoveryPlan plan =
        wkim::Cluster(node).recover(lost, command == "plan" ? WKIM_RECOVER_DRY_RUN : 0).get();
    return command + ": " + std::to_string(plan.slots.size()) + " slots without " +
           std::to_string(plan.nodes.size()) + " nodes";
}

static std::string run(wkim::Node &node, const std::string &command)
{
    if (command == "wait")
        return await_ready(node);
    if (command == "stop")
        return stop_when_safe(node);
    if (command == "verify")
        return verify(node);
    if (command == "proceed") { // This gives up what the node waits for, so a person decides.
        wkim::Cluster(node).proceed().get();
        return "proceeded";
    }
    if (command.starts_with("plan ") || command.starts_with("recover "))
        return recover(node, std::istringstream(command));
    if (command == "may-stop") {
        const wkim::StopAnswer answer = wkim::Cluster(node).may_stop().get();
        return answer.may_stop ? "yes" : "no: " + answer.reason;
    }
    if (command.starts_with("send ")) {
        node.send({.from = "ann", .to = wkim::person("ben"), .payload = command.substr(5)}).get();
        return "sent";
    }
    if (command != "history")
        return "error: unknown command";
    std::string texts = "history:";
    for (const wkim::Message &m : node.history(wkim::person("ann"), {.as = "ben"}).get())
        texts += " " + m.payload;
    return texts;
}

static void serve(Arguments arguments)
{
    auto node = wkim::Node::hold(options_of(arguments)).value();
    for (std::string command; node.native() && std::getline(std::cin, command);) {
        try {
            std::cout << run(node, command) << std::endl;
        } catch (const wkim::Exception &e) {
            std::cout << "error: " << e.what() << std::endl;
        }
    }
    node.close().value();
}

static void transfer(bool imports, const std::string &bundle, Arguments arguments)
{
    const wkim::TransferCallbacks on{.left_out = [](std::string_view why, std::string_view record) {
        std::cerr << why << ": " << record << "\n";
    }};
    const auto counts =
        imports ? wkim::import_bundle(options_of(arguments), {.dirs = {bundle}, .on = on})
                : wkim::export_bundle({.data_dir = arguments[0], .dir = bundle, .on = on});
    std::cout << counts->messages << " messages\n";
}

int main(int argc, char **argv)
{
    const std::vector<std::string> all(argv + 1, argv + argc);
    try {
        if (all.size() >= 3 && (all[0] == "--import" || all[0] == "--export"))
            transfer(all[0] == "--import", all[1], Arguments(all).subspan(2));
        else if (!all.empty() && !all[0].starts_with("--"))
            serve(all);
        else
            throw std::invalid_argument("name a data directory; see the top of cluster.cpp");
    } catch (const std::exception &e) {
        std::cout << "error: " << e.what() << "\n";
        return 1;
    }
}
