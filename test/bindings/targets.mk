.PHONY: bot-restarts
bot-restarts: lib server ## a bot in each language answers every question through 20 rolling restarts (ONLY=Restarts.test_go)
	$(call install_deps,$(DEPS_TEST) $(DEPS_SDK))
	@sh bindings/python/stage.sh $(B)
	@WKIM_RESTARTS=20 PYTHONPATH=$(abspath $(B))/python sh test/suites.sh \
	  "sh test/network.sh python3 test/bindings/restarts.py $(ONLY)"

.PHONY: installed
DEPS_HOSTS := libev-dev libasio-dev
installed: lib server ## programs outside the checkout use each library, also beside libev, Asio and their own SQLite
	$(call install_deps,python3 cmake iproute2 $(DEPS_HOSTS) $(DEPS_SDK))
	@cd test/bindings/consumer/go && go mod download
	@sh bindings/python/stage.sh $(B) $(abspath $(B))/installed/wkim
	@PYTHONPATH=$(abspath $(B))/installed sh test/suites.sh \
	  $(foreach t,install plain_node admission,"sh test/network.sh python3 test/bindings/$(t).py")
