.PHONY: cluster
cluster: all web $(B)/test/fault/shim.so $(B)/test/flood/strangers ## several real servers as one cluster (ONLY="test_join ...", SUITE_JOBS)
	$(call install_deps,$(DEPS_TEST) nginx prometheus)
	@sh test/suites.sh --parallel \
	  $(foreach t,$(or $(ONLY),$(call suites_of,cluster)),"python3 test/cluster/cluster.py $(t)")

.PHONY: nodes
nodes: all ## clients and calls spread over three nodes, of which some are killed: SDKs, recorded calls, scenarios
	$(call install_deps,$(DEPS_TEST) $(DEPS_SDK))
	@sh test/suites.sh "python3 test/cluster/cluster.py killed" $(foreach s,js rpc easy easyjs go versions,"WKIM_NODES=3 sh test/sdk/run.sh $(s)")

.PHONY: failures
failures: server load $(B)/test/fault/shim.so ## causes every failure of the manual; checks verdict, status and /readyz
	$(call install_deps,$(DEPS_TEST))
	@sh test/suites.sh "WKIM_ALL_FAILURES=1 sh test/network.sh python3 test/cluster/cluster.py test_health"

cluster perf asan tsan: $(B)/test/fault/slow_disk.so

cluster asan tsan server-asan ci-build: $(B)/test/cluster/spoil_row
$(B)/test/cluster/spoil_row: $(B)/test/cluster/spoil_row.o $(B)/libwkim-internal.a
	$(Q)$(CC) -o $@ $^ $(LDFLAGS_ALL) $(LIB_LIBS)

.PHONY: slow-failover
slow-failover: server $(B)/test/fault/slow_disk.so ## a leader is killed on slow disks, with no further elections (idle machine)
	$(call install_deps,$(DEPS_TEST))
	@sh test/suites.sh "WKIM_STABLE_LEADERS=1 sh test/network.sh python3 test/cluster/cluster.py test_slow_disk.Failover"

.PHONY: restore-large
restore-large: server load mirror app-packages ## seven nodes restored onto five small disks; memory and rate (root)
	$(call install_deps,$(DEPS_TEST) postgresql)
	@sh test/sdk/npm.sh
	@sh test/suites.sh "sh test/network.sh python3 test/cluster/cluster.py restore_large"

STARVED_S ?= 600
.PHONY: starved
starved: server ## three nodes get a tenth of the CPU time; no leader may move (idle machine; STARVED_S)
	$(call install_deps,$(DEPS_TEST))
	@sh test/suites.sh "WKIM_STARVED_S=$(STARVED_S) sh test/network.sh python3 test/cluster/cluster.py starved"
