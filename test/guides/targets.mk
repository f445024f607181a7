.PHONY: docs
docs: ## generate docs/configuration.md from lib/config/config.def
	@python3 test/guides/config_reference.py
