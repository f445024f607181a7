#!/bin/sh
# The C++ compiler of bindings/cpp/test/run.py. Programs that use a precompiled header go to Clang 22 if it is installed:
# it instantiates the binding's templates once, in that header, while GCC does so again for each program.
# So do those with a sanitizer, which take half the time there. GCC compiles the rest.
case " $* " in
*" c++-header "* | *" -include "*) ! command -v clang++-22 >/dev/null || exec clang++-22 -fpch-instantiate-templates "$@" ;;
*" -fsanitize=address "*)
    [ ! -f "$(clang++-22 --print-runtime-dir 2>/dev/null)/libclang_rt.asan-$(uname -m).a" ] || exec clang++-22 "$@" ;;
esac
exec c++ "$@"
