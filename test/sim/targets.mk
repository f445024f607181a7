.PHONY: sim-short
sim-short: $(SIMS) ## simulator: named scenarios, seeds that once failed, and seeds 1 to 200
	@sh test/sim/run.sh $(B) 1 200 200

.PHONY: sim
sim: $(SIMS) $(B)/test/unit/wal/test_crash_points ## simulator: SEED=first (drawn and printed without) SEEDS=how many (2000); SCRIPTS of log crashes (6)
	@sh test/sim/run.sh $(B) $(SEED) $(or $(SEEDS),2000) $(or $(SEEDS),2000)
	@WK_SCRIPTS=$(or $(SCRIPTS),6) $(B)/test/unit/wal/test_crash_points

.PHONY: mutants
mutants: $(SIMS) $(B)/test/scenario/test_raft_scenario $(B)/test/unit/im/holder/test_delivery $(B)/test/prop/test_members_found ## planted faults are found (SEEDS, MUTANTS="name ...")
	@CC="$(CC)" CFLAGS='$(filter-out -MMD -MP,$(CFLAGS_ALL))' LIBS="$(LDFLAGS_ALL) $(LIB_LIBS)" \
	  SEEDS=$(SEEDS) python3 test/sim/mutants.py $(B) $(MUTANTS)
