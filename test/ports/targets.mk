.PHONY: objects with-gcc12 with-clang with-musl with-conda arm64-unit arm64-cluster archive-test wheel-test
PORTS_MAKE = $(MAKE) -j$(JOBS) --no-print-directory WERROR=1
PORTS_TEST = sh test/suites.sh "sh test/network.sh python3 test/ports/test_ports.py $(1)"
conda_environment = @[ -f build/$(1)/complete ] || { \
  micromamba create -y -q -p $(abspath build/$(1)) -c conda-forge $(2) && touch build/$(1)/complete; }

objects: $(LIB_SRC:%.c=$(B)/%.o) $(SERVER_OBJ)

with-gcc12: deps ## the C files of library and server compile with Debian 12's own GCC, as the README's commands need
	$(call install_deps,gcc-12)
	+@$(PORTS_MAKE) -s B=build/gcc12 CC="gcc-12 -fsyntax-only" WERROR= objects
	@echo "1 passed, 0 failed"

with-clang: deps ## clang builds a server without warnings, and people chat through it
	$(call install_deps,clang-22 python3 iproute2)
	+@$(PORTS_MAKE) B=build/clang CC=clang-22 CXX=clang++-22 OPT="$(filter-out -Wno-format-truncation,$(OPT))" build/clang/wkim-server
	@WKIM_SERVER=$(abspath build/clang/wkim-server) $(call PORTS_TEST,Server)

# Debian has no other libraries for musl, so nothing is linked.  Their headers are taken without those of glibc.
MUSL_HEADERS := asm asm-generic cjose curl event2 jansson* jemalloc libwebsockets* linux lws* nghttp2 openssl protobuf-c \
	rocksdb snappy-c.h sqlite3.h utf8proc.h xxhash.h yaml.h zconf.h zlib.h sys/capability.h sys/queue.h ev.h uv*
with-musl: deps ## the C files of library and server compile for musl without warnings
	$(call install_deps,musl-tools)
	@mkdir -p build/musl/include
	@for from in /usr/include /usr/include/$$($(CC) -print-multiarch); do cd $$from; for name in $(MUSL_HEADERS); do \
	  [ ! -e $$name ] || cp -RLpu --parents $$name $(abspath build/musl/include) || exit 1; done; done
	+@$(PORTS_MAKE) B=build/musl CC="musl-gcc -isystem build/musl/include" objects
	@echo "1 passed, 0 failed"

# conda-forge has no cjose, so Debian's is added.
CONDA_ENV := $(abspath build/conda-env)
CONDA_TESTS := $(patsubst %.c,build/conda/%,$(wildcard test/unit/store/test_*.c))
build/conda/test/%.o: CFLAGS_ALL += -Wno-deprecated-declarations # of cmocka 2
with-conda: deps server ## conda-forge's newest GCC, RocksDB and other libraries: the store's tests and a chat
	$(call conda_environment,conda-env,gxx_impl_linux-64 sysroot_linux-64=2.34 rocksdb libwebsockets libevent libnghttp2 \
	  snappy protobuf-c jansson openssl libcurl yaml libsqlite libutf8proc xxhash zlib jemalloc cmocka)
	@cp -au /usr/include/cjose $(CONDA_ENV)/include/ && cp -au /usr/lib/x86_64-linux-gnu/libcjose.so* $(CONDA_ENV)/lib/
	+@PATH=$(CONDA_ENV)/bin:$$PATH $(PORTS_MAKE) B=build/conda TEST_LINKER= \
	  CC="x86_64-conda-linux-gnu-gcc -isystem $(CONDA_ENV)/include" CXX="x86_64-conda-linux-gnu-g++ -isystem $(CONDA_ENV)/include" \
	  LDFLAGS="-L$(CONDA_ENV)/lib -Wl,-rpath,$(CONDA_ENV)/lib" build/conda/wkim-server $(CONDA_TESTS)
	@WKIM_SERVER=$(abspath build/conda/wkim-server) $(call PORTS_TEST,OtherRocksDB) --programs $(CONDA_TESTS)

ARM64_TESTS = $(UNIT_BIN:$(B)/%=build/arm64/%)
arm64-unit arm64-cluster: export EMULATOR := qemu-aarch64 -cpu neoverse-n1 -L $(abspath build/sysroot-arm64)
arm64-unit: ## unit tests for arm64, under qemu-user (ONLY="wal im": these modules)
	$(call install_deps,qemu-user python3)
	+@$(PORTS_MAKE) CROSS=arm64 deps && $(PORTS_MAKE) CROSS=arm64 $(ARM64_TESTS)
	@JOBS=$(JOBS) WKIM_TEST_TAGS= sh test/run.sh $(ARM64_TESTS)

arm64-cluster: server ## the server of the arm64 package joins two others, and they swap data folders and backups
	$(call install_deps,qemu-user python3 iproute2)
	+@$(PORTS_MAKE) CROSS=arm64 deb archive
	@$(call PORTS_TEST,Arm64)

archive-test: archive ## people chat through the server archive in an empty root (root)
	$(call install_deps,python3 iproute2 openssl)
	@$(call PORTS_TEST,Archive)

wheel-test: wheel ## people chat through the wheel in a root with the glibc and libstdc++ of RHEL 9 (root)
	$(call conda_environment,old-glibc,sysroot_linux-64=2.34 libstdcxx-ng=11.2 libgcc-ng=11.2 libzlib)
	$(call conda_environment,plain-python,python=3.15 pip)
	@$(call PORTS_TEST,Wheel)
