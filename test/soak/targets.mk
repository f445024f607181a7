.PHONY: soak
MINUTES ?= 20
soak: all ## mixed traffic for MINUTES (20): no error, no gap, nothing lost, flat memory
	$(call install_deps,$(DEPS_TEST))
	@python3 test/soak/soak.py --minutes $(MINUTES)
