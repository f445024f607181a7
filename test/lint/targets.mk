DEPS_LINT := libev-dev libasio-dev libpq-dev git python3 python3-venv clang-22 clang-format-22 clang-tidy-22 clang-tools-22 shellcheck libcmocka-dev $(DEPS_WEB) $(DEPS_SDK)

.PHONY: lint lint-deps format
lint-deps: deps
	$(call install_deps,$(DEPS_LINT))

lint: lint-deps ## lint and type-check the files added after 3ff2f577 (FILES="file or folder ...")
	@$(MAKE) -s --no-print-directory build/gen/wkhook.pb-c.h build/gen/pdk.pb-c.h
	@mkdir -p build/lint/include && ln -sfn ../../../bindings/cpp build/lint/include/wkim
	@python3 test/lint/lint.py $(FILES)

format: lint-deps ## format the C and C++ files that lint checks (FILES)
	@python3 test/lint/lint.py --format $(FILES)
