// Messages are refused or changed before they are stored, or seen by anybody.
#include <wkim/wkim.hpp>

#include <iostream>

void moderate(wkim::Offer message)
{
    std::string text(message.payload());
    if (text.find("casino") != text.npos) {
        message.refuse();
        return;
    }
    for (size_t at = 0; (at = text.find("darn", at)) != text.npos;)
        text.replace(at, 4, "****");
    message.replace(text);
}

int main()
{
    auto node = wkim::Node::start({.data_dir = "data", .on_send = moderate}).value();
    node.set_token("ann", "sesame").get();
    node.set_token("ben", "barley").get();
    std::cout << "port " << node.listen("tcp://127.0.0.1:5100").value() << std::endl;
    node.run();
}
