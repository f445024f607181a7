.PHONY: api
api: all examples test-deps ## one real server, over its sockets (ONLY="test_wire ...")
	@sh test/network.sh --if-root python3 test/api/run.py --quick $(ONLY)

.PHONY: api-long
KILLS ?= 100
OUTAGE ?= 60
api-long: all test-deps ## the API suites that make check shortens or leaves out (KILLS=100 rounds of kill -9, OUTAGE=60 seconds without webhooks)
	@sh test/network.sh python3 test/api/run.py --long --kills $(KILLS) --outage $(OUTAGE) $(call suites_of,api)
