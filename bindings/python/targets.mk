.PHONY: sdist python-install
sdist: ## Python source package, with the C sources in it (build/sdist)
	$(call install_deps,python3-venv)
	@[ -x build/sdist-tools/bin/pyproject-build ] || { python3 -m venv build/sdist-tools && \
	  build/sdist-tools/bin/pip install --quiet --disable-pip-version-check build==1.6.1; }
	@rm -rf build/sdist
	@build/sdist-tools/bin/pyproject-build --sdist --outdir build/sdist bindings/python >build/sdist.log 2>&1 || \
	  { cat build/sdist.log; exit 1; }
	@ls -l build/sdist

# The sdist comes after the wheel, since they share build/python-wheel.
python-install: wheel ## two clients chat through installs of the wheel, the sdist and a git URL
	$(call install_deps,$(DEPS_WEB) ccache git iproute2)
	@$(MAKE) --no-print-directory sdist
	@sh test/suites.sh "sh bindings/python/test/install.sh"
