.PHONY: objects with-gcc12 with-clang with-musl newest-rocksdb with-conda arm64-unit arm64-cluster archive-test wheel-test
PORTS_MAKE = $(MAKE) -j$(JOBS) --no-print-directory WERROR=1
PORTS_TEST = sh test/suites.sh "sh test/network.sh python3 test/ports/test_ports.py $(1)"
# An environment is made again after a day, so that it has the newest versions.
conda_environment = @[ -n "$$(find build/$(1)/complete -mtime -1 2>/dev/null)" ] || { rm -rf build/$(1) && \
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

# Only the files that use RocksDB are compiled again.  They are always optimised, because inlining decides which of
# its symbols they need.  The compiler sees only relative paths, so that ccache finds them in another clone.
NEWEST := $(B)/newest-rocksdb
NEWEST_ENV := build/rocksdb-env
NEWEST_FLAGS := -O2 -isystem $(NEWEST_ENV)/include
USES_ROCKSDB := $(patsubst %,%.o,$(basename $(shell grep -lE 'rocksdb(_|::)' lib/store/*.c lib/store/*.cc)))
NEWEST_OBJ := $(USES_ROCKSDB:%=$(NEWEST)/%) $(filter-out $(USES_ROCKSDB:%=$(B)/%),$(LIB_OBJ))
NEWEST_TESTS := $(addprefix $(NEWEST)/,test_rocks test_store)
NEWEST_LINK = $(CC) $(TEST_LINKER) -o $@ $^ -L$(NEWEST_ENV)/lib -Wl,-rpath,$(abspath $(NEWEST_ENV))/lib $(LDFLAGS_ALL)
$(NEWEST)/%.o: %.c $(NEWEST_ENV)/complete
	@mkdir -p $(@D)
	$(Q)$(CC) $(filter-out $(OPT),$(CFLAGS_ALL)) $(NEWEST_FLAGS) -c -o $@ $<
$(NEWEST)/%.o: %.cc $(NEWEST_ENV)/complete
	@mkdir -p $(@D)
	$(Q)$(CXX) $(filter-out $(OPT),$(CXXFLAGS_ALL)) $(NEWEST_FLAGS) -c -o $@ $<
$(NEWEST)/wkim-server: $(SERVER_OBJ) $(NEWEST_OBJ)
	$(Q)$(NEWEST_LINK) $(SERVER_LIBS) $(LIB_LIBS)
$(NEWEST)/libwkim-internal.a: $(NEWEST_OBJ)
	@rm -f $@
	$(Q)$(AR) rcs --thin $@ $^
$(NEWEST_TESTS): $(NEWEST)/%: $(B)/test/unit/store/%.o $(B)/libtestsupport.a $(NEWEST)/libwkim-internal.a
	$(Q)$(NEWEST_LINK) -lcmocka $(LIB_LIBS)
-include $(USES_ROCKSDB:%.o=$(NEWEST)/%.d)

newest-rocksdb: test-deps ## the server links with conda-forge's newest RocksDB, and shares data with the usual build
	$(call conda_environment,rocksdb-env,rocksdb)
	+@$(PORTS_MAKE) -s server $(NEWEST)/wkim-server $(NEWEST_TESTS)
	@echo "testing with $$(basename $$(realpath $(NEWEST_ENV)/lib/librocksdb.so))"
	@WKIM_SERVER=$(abspath $(NEWEST)/wkim-server) $(call PORTS_TEST,OtherRocksDB) --programs $(NEWEST_TESTS)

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
