// Lets what GCC 13 or later builds run with the libstdc++ of Debian 12.
//
// Those compilers expect one helper of std::string in their own libstdc++, as GLIBCXX_3.4.31.  We
// need nothing else that is so new, so we bring our own copy.  make archive-test checks the result.
#include <string>

#if defined(_GLIBCXX_RELEASE) && _GLIBCXX_RELEASE >= 13 && _GLIBCXX_USE_CXX11_ABI
template void std::string::_M_replace_cold(char *, size_type, const char *, size_type, size_type);
#endif
