# LLVM 19 is the version that Debian 12, Debian 13 and Ubuntu 24.04 all have.
DEPS_LINT := libev-dev libasio-dev libpq-dev git python3 python3-venv clang-19 clang-format-19 clang-tidy-19 clang-tools-19 shellcheck libcmocka-dev $(DEPS_WEB) $(DEPS_SDK)

.PHONY: lint lint-deps format
lint-deps: deps
	$(call install_deps,$(DEPS_LINT))

lint: lint-deps ## lint and type-check the files added after 3ff2f577 (FILES="file or folder ...")
	@$(MAKE) -s --no-print-directory build/gen/wkhook.pb-c.h build/gen/pdk.pb-c.h
	@mkdir -p build/lint/include && ln -sfn ../../../bindings/cpp build/lint/include/wkim
	@python3 test/lint/lint.py $(FILES)

format: lint-deps ## format the C and C++ files that lint checks (FILES)
	@python3 test/lint/lint.py --format $(FILES)
