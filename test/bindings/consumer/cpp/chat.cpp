// Runs the service of ./wk.yaml until standard input ends.
#include <wkim/wkim.hpp>

int main()
{
    const auto service = wkim::Service::start({ .config_file = "wk.yaml" }).value();
    std::puts("ready");
    std::fflush(stdout);
    std::getchar();
}
