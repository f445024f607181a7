# The flags are those of server/tools/v3data/build.sh, so that Pebble is compiled once.
$(B)/test/v3data: $(wildcard server/tools/v3data/*.go server/tools/v3data/go.*)
	@CGO_ENABLED=0 go test -C server/tools/v3data -trimpath -vet=off -c -o $(abspath $@)

.PHONY: v3-data-test move-in-v3
v3-data-test: server v3-data $(B)/test/v3data ## recorded data folders of WuKongIM 3 move in (Go)
	@sh test/suites.sh "cd server/tools/v3data && $(abspath $(B))/test/v3data -test.v" \
	  "sh test/network.sh --if-root python3 test/v3data/test_move.py"

move-in-v3: server v3-data $(B)/test/v3data ## a million messages of a WuKongIM 3 cluster move in: time and memory (ARGS="--messages 100000")
	@python3 test/perf/move_in_v3.py $(ARGS)
