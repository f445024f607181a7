.PHONY: consistency consistency-long
consistency: server mirror ## random changes on one node and three; every view agrees with a model (SEED=1)
	$(call install_deps,$(DEPS_TEST) postgresql)
	@sh test/suites.sh "sh test/network.sh python3 test/consistency/test_model.py" \
		"sh test/network.sh python3 test/consistency/test_notified.py" \
		"sh test/network.sh python3 test/consistency/test_locked_out.py"

consistency-long: ## the same with a new seed and 12 rounds
	@LONG=1 $(MAKE) --no-print-directory consistency
