.PHONY: references
references: server ## the bindings and the manual cover the whole API, and the generated pages are current
	@sh test/suites.sh "python3 test/bindings/completeness.py" "python3 test/bindings/group_settings.py" \
	  "python3 lib/remote/tables.py" "python3 test/guides/pages.py" \
	  "python3 docs/reference/bundle.py" "python3 docs/reference/calls.py" "python3 docs/reference/clients.py" "python3 docs/reference/routes.py"

.PHONY: readme-commands
readme-commands: all examples web ## the commands of the README and of the examples, in a container (root)
	$(call install_deps,$(DEPS_TEST) $(DEPS_WEB) $(DEPS_SDK) $(DEPS_GUIDES) nginx prometheus)
	@$(APT_LOCK) sh test/suites.sh "sh test/guides/run.sh"

.PHONY: docs config-docs reference-docs docs-test guides
config-docs:
	@python3 test/guides/config_reference.py
	@python3 docs/reference/bundle.py --write
	@python3 docs/reference/calls.py --write

# The routes come from the server's own description. config-docs is the part that needs no build.
reference-docs: config-docs server ## regenerate the pages in docs/reference
	@python3 docs/reference/clients.py --write
	@python3 docs/reference/routes.py --write

DEPS_DOCS := doxygen python3-venv
docs: reference-docs api-docs ## generate the pages in docs/reference, and the API reference for C and Python (build/docs)

SPHINX := build/sphinx
# Sphinx imports the package, which needs Python 3.15 and loads the library.
.PHONY: api-docs
api-docs: deps
	$(call install_deps,$(DEPS_DOCS))
	@cmp -s docs/reference/requirements.txt $(SPHINX)/requirements.txt || { python3 -m venv --clear $(SPHINX) && \
	  $(SPHINX)/bin/pip install --quiet --disable-pip-version-check -r docs/reference/requirements.txt && \
	  cp docs/reference/requirements.txt $(SPHINX)/; }
	@$(MAKE) -s -j$(JOBS) --no-print-directory $(B)/libwkim.so server
	@rm -rf $(B)/docs && sh bindings/python/stage.sh $(B) $(abspath $(B))/docs-input/wkim
	@VERSION=$(VERSION) OUT=$(B)/docs STRICT=$(if $(FATAL),FAIL_ON_WARNINGS,NO) doxygen docs/reference/Doxyfile
	@PYTHONPATH=$(B)/docs-input $(SPHINX)/bin/sphinx-build -qE -d $(B)/docs-input/trees -D release=$(VERSION) docs/reference $(B)/docs/python
	@ls $(B)/docs/*/index.html

docs-test: api-docs ## the API reference has every public function and method
	@PYTHONPATH=$(B)/docs-input sh test/suites.sh "python3 test/guides/reference.py $(B)/docs"

# "Go live" is the main path of wkim-setup.
guides: PAGES ?= $(if $(SHORT),docs/start/go-live.md docs/guides/marketplace.md)
guides: lib server load web app-packages v3-data ## check the manual's links and run its commands (PAGES="docs/operations/cluster.md ...", SHORT=1)
	$(call install_deps,python3 curl openssl jq nginx caddy prometheus prometheus-alertmanager python3-aiosmtpd $(DEPS_GUIDES) $(DEPS_BROWSER))
	@sh test/browser/run.sh --version >/dev/null
	@sh bindings/python/stage.sh $(B)
	@sh test/suites.sh "python3 test/guides/pages.py" "sh test/network.sh python3 test/guides/manual.py $(B) $(PAGES)"

.PHONY: setup-test
setup-test: server load web ## wkim-setup refuses, resumes, restores and grows, on machines with systemd (root)
	$(call install_deps,python3 curl openssl jq nginx caddy prometheus prometheus-alertmanager pebble $(DEPS_GUIDES))
	@sh test/suites.sh "python3 test/guides/test_setup_config.py" \
	  "sh test/network.sh python3 test/guides/manual.py $(B) test/guides/setup-cluster.md test/guides/setup.md"

.PHONY: setup-loss
setup-loss: server load web ## each machine of a cluster from wkim-setup is lost and replaced, while a browser chats (root)
	$(call install_deps,python3 curl openssl jq caddy prometheus prometheus-alertmanager pebble $(DEPS_GUIDES) $(DEPS_BROWSER))
	@sh test/browser/run.sh --version >/dev/null
	@sh test/suites.sh "sh test/network.sh python3 test/guides/manual.py $(B) test/guides/setup-loss.md"

.PHONY: setup-changes
setup-changes: server load web compat-builds ## servers and clusters from wkim-setup change their name and keys, and upgrade from the previous release (root)
	$(call install_deps,python3 curl openssl jq caddy prometheus prometheus-alertmanager $(DEPS_GUIDES))
	@sh test/suites.sh "sh test/network.sh python3 test/guides/manual.py $(B) test/guides/setup-changes.md test/compat/setup-upgrade.md"
