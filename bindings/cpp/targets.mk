# clang-tidy finds the C++ headers under their installed names here (see compile_flags.txt).
lint: build/lint/include/wkim
build/lint/include/wkim:
	@mkdir -p $(@D) && ln -sfn ../../../bindings/cpp $@
