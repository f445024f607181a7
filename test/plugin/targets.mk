.PHONY: plugins
plugins: server ## the plugin host: a recorded session, faults, one node and three
	$(call install_deps,$(DEPS_TEST) iproute2)
	@PYTHONPATH=test/api:test/cluster sh test/suites.sh "sh test/network.sh python3 -m unittest discover -s test/plugin"
