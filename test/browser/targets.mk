.PHONY: browser browser-firefox perf-element
browser: all web app-packages ## the demo page and <wkim-chat> in a real browser
	$(call install_deps,$(DEPS_BROWSER) $(DEPS_WEB))
	@sh test/suites.sh "sh test/browser/run.sh" "sh test/network.sh sh test/browser/first.sh" "sh test/network.sh sh test/browser/dev.sh" \
	  "sh test/browser/run.sh element.mjs" "sh test/browser/run.sh element_life.mjs" "sh test/browser/run.sh shaping.mjs"

browser-firefox: server web ## the main path of <wkim-chat> in Firefox (root)
	$(call install_deps,$(if $(FIREFOX),,firefox-esr) iproute2)
	@sh test/browser/run.sh --version >/dev/null
	@sh test/suites.sh "sh test/network.sh node test/browser/firefox.mjs"

perf-element: server web ## the bytes that <wkim-chat> loads at a first and a second visit
	$(call install_deps,$(DEPS_BROWSER))
	@sh test/browser/run.sh bench_element.mjs
