.PHONY: console
console: server web ## the console in Chromium, against three nodes behind nginx
	$(call install_deps,$(DEPS_BROWSER) $(DEPS_WEB) nginx fonts-wqy-microhei)
	@sh test/sdk/npm.sh
	@sh test/browser/run.sh --version >/dev/null # installs its packages while there is a network
	@sh test/suites.sh "sh test/network.sh node test/console/run.mjs"

.PHONY: console-bench
console-bench: server web ## the CPU time of the console's lists, at a usual size and at ten times that
	$(call install_deps,$(DEPS_BROWSER) $(DEPS_WEB))
	@sh test/sdk/npm.sh
	@sh test/browser/run.sh --version >/dev/null
	@sh test/network.sh node test/console/bench.mjs
