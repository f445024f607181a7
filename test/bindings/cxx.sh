#!/bin/sh
# The C++ compiler of bindings/cpp/test/run.py. Programs that use a precompiled header go to Clang if it is installed:
# it instantiates the binding's templates once, in that header, while GCC does so again for each program.
case " $* " in
*" c++-header "* | *" -include "*) ! command -v clang++ >/dev/null || exec clang++ -fpch-instantiate-templates "$@" ;;
esac
exec c++ "$@"
