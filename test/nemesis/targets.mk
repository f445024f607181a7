.PHONY: nemesis
ROUNDS ?= 100
FAULTS ?=
nemesis: all $(B)/test/fault/shim.so ## people chat over three servers while nodes and cables fail (root; ROUNDS, SEED, FAULTS="kill ...")
	$(call install_deps,nftables)
	@sh test/suites.sh "python3 test/nemesis/orders.py" "python3 test/nemesis/orders.py --pause 70" \
	  "sh test/network.sh python3 test/nemesis/nemesis.py --rounds $(ROUNDS) $(if $(filter fresh,$(SEED)),,--seed $(SEED)) $(FAULTS)"

OPERATOR_SEEDS ?= 1-200
.PHONY: operator
operator: compat-builds ## a random operator follows the manual while faults hit the nodes (root; OPERATOR_SEEDS=1-200)
	$(call install_deps,nftables)
	@previous=$$(PYTHONPATH=test/compat python3 -c 'import releases; print(releases.PREVIOUS.server)') && \
	  sh test/suites.sh "sh test/network.sh python3 test/nemesis/random_operator.py --seeds $(OPERATOR_SEEDS) --previous $$previous"
