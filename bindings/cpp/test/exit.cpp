// A global that is older than main uses a node, and so RocksDB and OpenSSL, while the program exits.
#include <wkim/wkim.hpp>

#include <filesystem>
#include <optional>

static struct Global {
    std::optional<wkim::Node> node;

    void use()
    {
        node->listen("tls://127.0.0.1:0", "cert.pem", "key.pem").value();
        node->send({.to = {"ben"}, .payload = "hi"}).get();
    }
    ~Global()
    {
        if (node)
            use();
    }
} global;

int main()
{
    if (std::distance(std::filesystem::directory_iterator("/proc/self/task"), {}) != 1)
        return 1; // loading the library has started a thread
    global.node.emplace(wkim::Node::start({.data_dir = "data"}).value());
    global.use();
}
