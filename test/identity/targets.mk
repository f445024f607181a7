.PHONY: identity
identity: server ## sign-in with a real OpenID provider, and with the key formats of others
	$(call install_deps,$(DEPS_TEST))
	@cd test/identity && { [ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --loglevel=error; }
	@PYTHONPATH=test/api:test/cluster sh test/suites.sh "/usr/bin/python3 -m unittest discover -s test/identity"
