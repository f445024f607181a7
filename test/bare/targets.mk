.PHONY: bare-packages
bare-packages: $(if $(PACKAGES),,deb wheel) ## people chat through the packages in a fresh Debian (root; PACKAGES=folder)
	$(call install_deps,$(DEPS_WEB) debootstrap curl iproute2 gcc pkg-config)
	$(call conda_environment,plain-python,python=3.15 pip)
	@sh test/bare/packages.sh $(or $(PACKAGES),build/deb build/wheels)

.PHONY: bare
RELEASE ?= trixie
bare: ## the README's lines in a fresh Debian (root, debootstrap; RELEASE=bookworm|trixie)
	$(call install_deps,$(DEPS_BROWSER) $(DEPS_WEB) debootstrap curl)
	@sh test/bare/run.sh $(RELEASE)
