.PHONY: browser
browser: all web ## the demo page in a real browser
	$(call install_deps,$(DEPS_BROWSER) $(DEPS_WEB))
	@sh test/suites.sh "sh test/browser/run.sh" "sh test/network.sh sh test/browser/first.sh" "sh test/network.sh sh test/browser/dev.sh"
