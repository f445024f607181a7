.PHONY: docs guides
docs: ## generate docs/configuration.md from lib/config/config.def
	@python3 test/guides/config_reference.py

guides: lib server ## check the manual's links and run its commands (PAGES="docs/cluster.md ...")
	$(call install_deps,python3 curl openssl iproute2)
	@sh bindings/python/stage.sh $(B)
	@sh test/suites.sh "python3 test/guides/pages.py" "sh test/network.sh python3 test/guides/manual.py $(B) $(PAGES)"
