.PHONY: model
model: $(B)/test/sim/sim ## TLC checks the TLA+ model of a slot, and traces of the simulator against it (SEED, SEEDS, PARTS)
	$(call install_deps,$(DEPS_TEST) python3-pip $(if $(shell command -v java),,default-jre-headless))
	@CC="$(CC)" CFLAGS='$(filter-out -MMD -MP,$(CFLAGS_ALL))' LIBS="$(LDFLAGS_ALL) $(LIB_LIBS)" \
	  python3 test/model/model.py $(if $(filter fresh,$(SEED)),,--seed $(SEED)) $(if $(SEEDS),--seeds $(SEEDS)) $(B) $(PARTS)
