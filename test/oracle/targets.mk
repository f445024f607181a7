.PHONY: oracle
oracle: $(B)/test/scenario/raft_core ## the Raft core does what that of etcd does (Go; SEED=first, SEEDS=how many)
	$(call install_deps,$(DEPS_SDK))
	@cd test/oracle && go run . -seed $(if $(filter fresh,$(SEED)),1,$(SEED)) -seeds $(or $(SEEDS),3334) $(abspath $<)
