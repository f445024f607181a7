// The program decides who may log in.  A slow check would move the offer to another thread.
#include <wkim/wkim.hpp>

#include <iostream>

void authenticate(wkim::Offer login)
{
    if (login.uid() == "ann" && login.token() == "sesame") // ask your own accounts here
        login.accept();
    else
        login.refuse();
}

int main()
{
    auto node = wkim::Node::start({.data_dir = "data",
                                   .config = {{"tokenAuthOn", "false"}}, // on_login checks them
                                   .on_login = authenticate})
                    .value();
    std::cout << "port " << node.listen("tcp://127.0.0.1:5100").value() << std::endl;
    node.run();
}
