.PHONY: abi
abi: lib ## exported names, headers alone, abidiff against frozen versions, old programs
	$(call install_deps,$(DEPS_TEST))
	@sh test/suites.sh "sh test/abi/run.sh $(B)" "python3 test/abi/frozen.py $(B)"

.PHONY: abi-freeze
abi-freeze: ## record the interface of this version in test/abi
	$(call install_deps,$(DEPS_TEST))
	@sh test/abi/run.sh --update && python3 test/abi/frozen.py --freeze
