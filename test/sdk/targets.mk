.PHONY: sdk
sdk: all web ## published client SDKs against a real server (SHORT=1: those for JavaScript and Go)
	$(call install_deps,$(DEPS_TEST) $(DEPS_WEB) $(DEPS_SDK) nginx)
	@sh test/suites.sh "sh test/sdk/run.sh defaults" $(if $(SHORT),,"sh test/sdk/run.sh")

.PHONY: generated-clients
generated-clients: server ## Java and TypeScript clients of openapi-generator, and the Spring Boot example
	$(call install_deps,$(DEPS_WEB))
	@sh test/sdk/npm.sh
	@sh test/suites.sh "node test/sdk/run.mjs generated"
