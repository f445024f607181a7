#!/bin/sh
# Writes the program's defaults into the example file, where they differ.  make runs it, so that a
# default is changed in lib/config/config.def alone.  usage: server/defaults.sh WKIM_SERVER wk.yaml
#
# The file's keys are commented out.  A value there is an example, and stays, if the key has no default
# or if the line's comment has "default:" or "example".
set -eu
new=$(mktemp)
trap 'rm -f "$new"' EXIT
env -i "$1" check-config -v 2>/dev/null | awk '
!example { # "limits.maxPayload: 1MiB  # default"
    key = substr($0, 1, index($0, ": ") - 1)
    sub(/^[^ ]*: /, "")
    sub(/  #.*/, "")
    is[key] = $0
    next
}
match($0, /^ *(#(  )*)?[A-Za-z][A-Za-z0-9_]*:( +|$)/) { # "  #maxPayload: 1MiB      # largest frame of a client"
    head = substr($0, 1, RLENGTH)
    rest = substr($0, RLENGTH + 1)
    name = head
    sub(/#/, "", name)
    column = match(name, /[A-Za-z]/)
    while (open && column <= columns[open])
        open--
    gsub(/[ :]/, "", name)
    names[open + 1] = open ? names[open] "." name : name
    columns[++open] = column
    value = comment = rest
    sub(/ *#.*/, "", value)
    comment = substr(rest, length(value) + 1)
    wanted = is[names[open]]
    if (wanted != "" && value ~ /^\[/) {
        gsub(/ /, ", ", wanted)
        wanted = "[" wanted "]"
    }
    if (value != "" && wanted != "" && value != wanted && comment !~ /default:|example/) {
        sub(/^ */, "", comment)
        gap = length(rest) - length(wanted) - length(comment)
        $0 = head wanted (comment == "" ? "" : sprintf("%" (gap > 0 ? gap : 1) "s", "") comment)
    }
}
{ print }' - example=1 "$2" >"$new"
cmp -s "$new" "$2" || { cat "$new" >"$2"; echo "$2 says the new defaults"; }
