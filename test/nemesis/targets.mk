OPERATOR_SEEDS ?= 1-200
.PHONY: operator
operator: compat-builds ## a random operator follows the manual while faults hit the nodes (root; OPERATOR_SEEDS=1-200)
	$(call install_deps,nftables)
	@previous=$$(PYTHONPATH=test/compat python3 -c 'import releases; print(releases.PREVIOUS.server)') && \
	  sh test/suites.sh "sh test/network.sh python3 test/nemesis/random_operator.py --seeds $(OPERATOR_SEEDS) --previous $$previous"
