.PHONY: manager-bench
manager-bench: server ## the first page of each manager list, with a million messages
	@sh test/network.sh python3 test/perf/manager_lists.py

# The release that perf-moderation compares with, built with the same optimisation as this tree.
PERF_BASELINE ?= $(B)/baseline/build/wkim-server

$(B)/baseline/build/wkim-server:
	@mkdir -p $(B)/baseline
	@git archive 3ff2f577 | tar -x -C $(B)/baseline
	@$(MAKE) -s -C $(B)/baseline -j$(JOBS) SAN= OPT='$(OPT) -w' COMMIT=3ff2f577 server

.PHONY: perf-moderation
perf-moderation: all $(B)/test/perf/allow_endpoint $(PERF_BASELINE) ## cost of the checks before delivery (ARGS="--rounds 8 --pairs 20")
	@sh test/network.sh python3 test/perf/moderation.py $(PERF_BASELINE) $(ARGS)
