.PHONY: fulltext fulltext-bench
fulltext: server ## message search on one node and three
	$(call install_deps,$(DEPS_TEST) iproute2)
	@PYTHONPATH=test/api:test/cluster:test/plugin sh test/suites.sh "sh test/network.sh python3 -m unittest discover -s test/fulltext"

fulltext-bench: MESSAGES = 1000000
fulltext-bench: server ## search latency, memory and freshness (MESSAGES=1000000)
	$(call install_deps,$(DEPS_TEST) iproute2)
	@PYTHONPATH=test/api sh test/network.sh python3 test/fulltext/bench.py --messages $(MESSAGES)
