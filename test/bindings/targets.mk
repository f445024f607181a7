.PHONY: installed
installed: lib ## programs built with pkg-config and CMake outside the checkout let two clients chat
	$(call install_deps,python3 cmake iproute2)
	@sh test/suites.sh "sh test/network.sh python3 test/bindings/install.py"
