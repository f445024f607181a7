.PHONY: ageing
AGEING_SERVER ?= $(B)/wkim-server
WEEKS ?= 261
AGEING_NODES ?= 3 1
AGEING = python3 test/ageing/ageing.py $(AGEING_SERVER) --weeks $(WEEKS) $(ARGS)
ageing: $(AGEING_SERVER) $(B)/test/fault/shim.so $(B)/test/perf/data_rows ## five years on small, full disks (root; WEEKS, AGEING_NODES, AGEING_SERVER, ARGS)
	@SUITE_JOBS=2 sh test/suites.sh --parallel $(foreach n,$(AGEING_NODES),"$(AGEING) --nodes $(n)$(if $(filter 1,$(n)), --shards 2)")
