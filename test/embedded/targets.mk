.PHONY: embedded
APPS ?= python go
embedded: lib server ## the chat examples as three embedded nodes, one killed and one drained (APPS="python go")
	$(call install_deps,$(DEPS_WEB) $(DEPS_SDK) iproute2)
	@sh test/suites.sh $(foreach app,$(APPS),"sh test/embedded/run.sh $(app)")
