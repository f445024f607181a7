.PHONY: test-tools unit-asan sanitized-unit
test-tools: lint-deps ## tests of the test runner and of make lint
	$(call install_deps,$(DEPS_TEST))
	@sh test/suites.sh "python3 test/runner/test_runner.py" "python3 test/lint/test_lint.py"

unit-asan: deps ## unit tests under ASan and UBSan (ONLY="base wal/test_crash": prefixes below test/unit)
	$(call install_deps,$(DEPS_TEST))
	@$(MAKE) -j$(JOBS) --no-print-directory SAN=address sanitized-unit
sanitized-unit: $(filter $(addprefix $(B)/test/unit/,$(or $(addsuffix %,$(ONLY)),%)),$(TEST_BIN))
	@JOBS=$(JOBS) sh test/sanitized.sh --programs-only $(B) $^
