.PHONY: mirror-test mirror-bench
mirror-test: server mirror ## wkim-mirror against PostgreSQL while mirror, database and leader are killed (ONLY=a test)
	$(call install_deps,$(DEPS_TEST) postgresql pgbouncer)
	@sh test/suites.sh "python3 test/mirror/test_mirror.py $(ONLY)"

mirror-bench: server load mirror ## the mirror's rate beside the node's send rate (ARGS="--seconds 5")
	$(call install_deps,$(DEPS_TEST) postgresql)
	@python3 test/mirror/benchmark.py $(ARGS)
