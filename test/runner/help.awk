# make help and help-all: prints each documented target once, in the first group that names it.
# usage: awk -v goal=help|help-all -v everyday=NAMES -v building=NAMES -f help.awk test/suites.txt MAKEFILE...
function group(title, list,    names, count, i) {
    printf "%s%s\n", groups++ ? "\n" : "", title
    count = split(list, names, " ")
    for (i = 1; i <= count; i++) {
        if (names[i] in text)
            printf "  %-16s %s\n", names[i], text[names[i]]
        delete text[names[i]]
    }
}

NR == FNR { run[$1] = run[$1] " " $5; next }

/^[a-z][a-z0-9 -]*:.*## / {
    for (n = split(substr($0, 1, index($0, ":") - 1), targets, " "); n > 0; n--)
        text[targets[n]] = substr($0, index($0, "## ") + 3)
}

END {
    group("Everyday", everyday)
    if (goal == "help") {
        print "\nmake help-all also lists the targets for packages, longer suites and benchmarks."
        exit
    }
    group("Building and releasing", building)
    group("Parts of make check", run["check"])
    group("Further suites of CI (.ci/run)", run["ci"])
    group("Further suites of .ci/run --full", run["full"])
    group("Further suites of make release-check", run["release"])
    group("Benchmarks and other targets that run on request", run["manual"])
}
