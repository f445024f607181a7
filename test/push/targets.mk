DEPS_PUSH := $(if $(shell command -v mvn),,maven) $(if $(shell command -v javac),,default-jdk-headless) python3-venv

.PHONY: push-test push-bench
push-test: lib server ## wkim-push against test servers of APNs, FCM and Web Push (ONLY=Providers.test_several_apps)
	$(call install_deps,$(DEPS_TEST) $(DEPS_WEB) $(DEPS_PUSH))
	@sh test/suites.sh "sh test/push/run.sh $(ONLY)"

push-bench: server ## the time to select the devices of a group of 10,000
	@sh test/network.sh python3 test/perf/push_selection.py
