// libwkim for C++20: #include <wkim/wkim.hpp>.  All is inline, so the ABI is that of the C library,
// whose headers tell limits and error codes.  It also compiles without exceptions and RTTI.
//
// Arguments are copied before a call returns; results own their bytes.
// Threads: a Node, with its Calls, is used by one thread at a time; Node::caller() is for others.
// Callbacks and coroutines run only within poll(), run() and close(), on the thread that is there.
// The exceptions are the data source and discovery (provider.hpp), and on_send, which also runs
// while the Node's thread waits for a call that needs its verdict.
#ifndef WKIM_WKIM_HPP
#define WKIM_WKIM_HPP

#include "access.hpp"
#include "backup.hpp"
#include "backup_files.hpp"
#include "cluster.hpp"
#include "conversation.hpp"
#include "feed.hpp"
#include "file.hpp"
#include "group.hpp"
#include "history.hpp"
#include "import.hpp"
#include "inbox.hpp"
#include "items.hpp"
#include "node.hpp"
#include "operations.hpp"
#include "people.hpp"
#include "push.hpp"
#include "reader.hpp"
#include "room.hpp"
#include "service.hpp"
#include "store.hpp"
#include "stream.hpp"
#include "update.hpp"
#include "user.hpp"
#include "view.hpp"

#endif
