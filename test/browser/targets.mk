.PHONY: browser browser-firefox browser-webkit perf-element
BROWSER_SHORT := "ONLY='a plain page|the keyboard alone' sh test/browser/run.sh element.mjs"
BROWSER_LONG := "sh test/browser/run.sh" "sh test/network.sh sh test/browser/first.sh" \
  $(foreach suite,element element_life shaping element_walk demo_walk,"sh test/browser/run.sh $(suite).mjs")
browser: all web app-packages ## the demo page and <wkim-chat> in a real browser (SHORT=1: the main path of each)
	$(call install_deps,$(DEPS_BROWSER) $(DEPS_WEB))
	@sh test/suites.sh "sh test/network.sh sh test/browser/dev.sh" $(if $(SHORT),$(BROWSER_SHORT),$(BROWSER_LONG))

browser-firefox: server web app-packages ## the suite of <wkim-chat> in Firefox (root)
	$(call install_deps,$(if $(FIREFOX),,firefox-esr) iproute2)
	@sh test/browser/run.sh --version >/dev/null
	@sh test/suites.sh "sh test/network.sh env WKIM_BROWSER=firefox node test/browser/element.mjs" "sh test/network.sh node test/browser/firefox.mjs"

browser-webkit: server web app-packages ## the suite of <wkim-chat> in WebKitGTK (root)
	$(call install_deps,webkit2gtk-driver gstreamer1.0-plugins-good xvfb xauth iproute2)
	@sh test/browser/run.sh --version >/dev/null
	@sh test/suites.sh "sh test/network.sh env WKIM_BROWSER=webkit node test/browser/element.mjs"

perf-element: server web ## the bytes that <wkim-chat> loads at a first and a second visit, its CPU time with many chats, and twenty tabs
	$(call install_deps,$(DEPS_BROWSER))
	@sh test/browser/run.sh bench_element.mjs
	@sh test/browser/run.sh bench_lists.mjs
	@TABS=20 ONLY='many tabs' sh test/browser/run.sh element_life.mjs
