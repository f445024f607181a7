# One non-recursive Makefile.  Rooms and layers come from lib/rooms.mk; everything made is in build/.
#   make            library, server and command line      make dev      install what is missing, build, start
#   make check      install what is missing, build, test  make help-all all targets
# SAN=address (with undefined behaviour) or thread builds a sanitized tree in build/<SAN>.  V=1 shows commands.
# CROSS=arm64 builds for that Debian architecture in build/arm64.

include lib/rooms.mk

# The headers say the version.
VERSION := $(shell awk '/_(MAJOR|MINOR|PATCH) [0-9]/ { v = v sep $$3; sep = "." } END { print v }' include/wkim/version.h)
SOVERSION := 0
PREFIX ?= /usr/local
DESTDIR ?=
CC ?= gcc
CXX ?= g++
SAN ?=
JOBS ?= $(shell nproc 2>/dev/null || echo 2)
STRIP ?= strip
CROSS :=
B := build$(if $(CROSS),/$(CROSS))$(if $(SAN),/$(SAN))
ifeq ($(CROSS),arm64)
TRIPLET := aarch64-linux-gnu
SYSROOT := $(abspath build/sysroot-$(CROSS))
CC := $(TRIPLET)-gcc --sysroot=$(SYSROOT)
CXX := $(TRIPLET)-g++ --sysroot=$(SYSROOT)
AR := $(TRIPLET)-ar
LD := $(TRIPLET)-ld
NM := $(TRIPLET)-nm
OBJCOPY := $(TRIPLET)-objcopy
STRIP := $(TRIPLET)-strip
export PKG_CONFIG_SYSROOT_DIR := $(SYSROOT)
export PKG_CONFIG_LIBDIR := $(SYSROOT)/usr/lib/$(TRIPLET)/pkgconfig
else ifneq ($(CROSS),)
$(error CROSS can only be arm64)
endif
PACKAGING := CC='$(CC)' STRIP='$(STRIP)' SYSROOT='$(if $(CROSS),$(SYSROOT))'
Q := $(if $(V),,@)
SYSCONFDIR ?= $(if $(filter /usr,$(PREFIX)),/etc,$(PREFIX)/etc)
SUDO ?= sudo
MAKEFLAGS += --no-builtin-rules
.DELETE_ON_ERROR:

# Warnings are errors with WERROR=1 and in CI only: a user's compiler may know warnings that ours does not.
WERROR ?= $(if $(filter true,$(CI)),1)
FATAL := $(if $(filter 1,$(WERROR)),-Werror)
WARN := -Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wvla $(FATAL)
SANITIZE_address := -fsanitize=address,undefined -fno-sanitize-recover=all
SANITIZE_thread := -fsanitize=thread
OPT ?= $(if $(SAN),-O1 -g1 -fno-omit-frame-pointer $(SANITIZE_$(SAN)) -Wno-format-truncation,-O2 -g)
# Debian 12's GCC, which builds the packages and the image, knows only a draft of C23. These flags supply the keywords that it lacks.
STD_DRAFT := -std=gnu2x -include stdbool.h -include stddef.h -Dnullptr=NULL -Dstatic_assert=_Static_assert
STD_C := $(if $(shell $(CC) -std=gnu23 -E -xc /dev/null 2>/dev/null),-std=gnu23,$(STD_DRAFT))
CFLAGS_ALL := $(STD_C) $(OPT) $(WARN) -fPIC -fvisibility=hidden -fno-strict-aliasing -pthread \
	-D_GNU_SOURCE -Iinclude -Ilib -MMD -MP $(CFLAGS)
# lib/store/*.cc, the files that need RocksDB's C++ API.
# The headers of RocksDB 10 need exceptions.
CXXFLAGS_ALL := -std=c++23 $(OPT) -Wall -Wextra $(FATAL) -fPIC -fvisibility=hidden -fno-rtti \
	-pthread -Ilib -MMD -MP $(CXXFLAGS)
LDFLAGS_ALL := -pthread $(SANITIZE_$(SAN)) $(LDFLAGS)

LIB_LIBS := -lwebsockets -levent_core -levent_extra -levent_openssl -levent_pthreads -lrocksdb -lstdc++ -lsnappy \
	-lsqlite3 -lutf8proc -lxxhash -lcjose -ljansson -lyaml -lcurl -lnghttp2 -lprotobuf-c -lssl -lcrypto -lz

LIB_SRC := $(foreach r,$(ROOMS),$(sort $(wildcard lib/$(r)/*.c)))
# What takes longest to compile is first, so that nobody waits for it at the end.
LIB_CXX := $(sort $(wildcard lib/store/*.cc))
LIB_OBJ := $(LIB_CXX:%.cc=$(B)/%.o) $(LIB_SRC:%.c=$(B)/%.o) $(B)/gen/wkhook.pb-c.o $(B)/gen/pdk.pb-c.o
SERVER_SRC := $(sort $(wildcard server/*.c))
SERVER_OBJ := $(SERVER_SRC:%.c=$(B)/%.o)
LOAD_OBJ := $(patsubst %.c,$(B)/%.o,$(sort $(wildcard server/tools/wkload/*.c)))
SUPPORT_SRC := $(sort $(wildcard test/support/*.c))
SUPPORT_OBJ := $(SUPPORT_SRC:%.c=$(B)/%.o)

TEST_SRC := $(sort $(wildcard test/unit/*/test_*.c test/unit/*/*/test_*.c test/prop/test_*.c test/oom/test_*.c test/scenario/test_*.c test/abi/test_*.c))
TEST_BIN := $(TEST_SRC:%.c=$(B)/%)
SIM_SRC := $(sort $(wildcard test/sim/*.c))
NODES_SRC := $(sort $(wildcard test/sim/nodes/*.c))
SIMS := $(B)/test/sim/sim $(B)/test/sim/nodes/nodes
PERF_SRC := $(sort $(wildcard test/perf/*.c))
EXAMPLES := $(sort $(wildcard examples/*.c))

# What a bare Debian 12, Debian 13 or Ubuntu 24.04 needs; `make deps` installs only what is missing.
DEPS_BUILD := gcc g++ make pkg-config libc6-dev libevent-dev libnghttp2-dev libwebsockets-dev librocksdb-dev libsnappy-dev \
	libprotobuf-c-dev protobuf-c-compiler libjansson-dev libssl-dev libcurl4-openssl-dev libyaml-dev libcjose-dev libsqlite3-dev libutf8proc-dev libxxhash-dev zlib1g-dev libjemalloc-dev
DEPS_TEST := python3-jwt python3-cryptography iproute2 abigail-tools libcmocka-dev python3 openssl
DEPS_WEB := $(if $(shell command -v npm),,nodejs npm) ca-certificates
# Debian's Go and Rust are too old for the suites: see CONTRIBUTING.md.
DEPS_SDK := python3-pip
DEPS_GUIDES := systemd-container
DEPS_FUZZ := clang-22 libclang-rt-22-dev
DEPS_BROWSER := $(if $(CHROMIUM),,chromium) iproute2 fonts-noto-color-emoji
DEPS_PERF := redis-server redis-tools wrk python3

.PHONY: all lib server load run check test perf install install-lib install-server uninstall dist wheel web deps lint clean help examples
.DEFAULT_GOAL := all

all: lib server load ## library, server, load client
LIBRARIES := wkim wkim-node wkim-codec
lib: $(LIBRARIES:%=$(B)/lib%.a) $(LIBRARIES:%=$(B)/lib%.so)
server: $(B)/wkim-server $(if $(CROSS),,$(B)/defaults)
load: $(B)/wkload

# test/suites.txt groups the other targets.
HELP_EVERYDAY := all deps dev run run-cluster quick check lint format install uninstall clean
HELP_BUILDING := help help-all install-lib web v3-data examples mirror docs reference-docs wheel npm sdist deb archive dist image abi-freeze layouts-record layouts-freeze record-data release-check release
.PHONY: help-all
help help-all: ## the everyday targets; help-all: every target
	@awk -v goal=$@ -v everyday="$(HELP_EVERYDAY)" -v building="$(HELP_BUILDING)" -f test/runner/help.awk \
	  test/suites.txt $(filter-out %.d,$(MAKEFILE_LIST))

# ---- objects -------------------------------------------------------------------------------------
# How far a build is, in one line of a terminal.
say = $(if $(MAKE_TERMOUT),$(eval STEP += x)printf '\r[%d/%d] %-60.60s\r' $(words $(STEP)) $(words $(LIB_OBJ) $(SERVER_OBJ)) $<;)
$(B)/lib/%.o: lib/%.c
	@mkdir -p $(@D)
	$(Q)$(say) $(CC) $(CFLAGS_ALL) -c -o $@ $<
$(B)/lib/%.o: lib/%.cc
	@mkdir -p $(@D)
	$(Q)$(say) $(CXX) $(CXXFLAGS_ALL) -c -o $@ $<
# Without inlining, the containers make each choice of a compaction ten times as slow.
$(B)/lib/store/compaction_plan.o $(B)/lib/store/rocks_compactor.o: CXXFLAGS_ALL += $(if $(filter -O0,$(OPT)),-O1)
# /metrics tells the commit; the file changes only when the commit does.
COMMIT := $(shell git rev-parse --short HEAD 2>/dev/null || echo unknown)
$(B)/commit: FORCE
	@mkdir -p $(@D)
	@[ "$$(cat $@ 2>/dev/null)" = "$(COMMIT)" ] || echo "$(COMMIT)" > $@
.PHONY: FORCE
$(B)/lib/http/metrics/process.o: $(B)/commit
$(B)/lib/http/metrics/process.o: CFLAGS_ALL += -DWKIM_COMMIT='"$(COMMIT)"'
# The server sees the public headers only.
$(B)/server/%.o: server/%.c
	@mkdir -p $(@D)
	$(Q)$(say) $(CC) $(filter-out -Ilib,$(CFLAGS_ALL)) -c -o $@ $<
$(filter $(B)/lib/outbound/%,$(LIB_OBJ)): | $(B)/gen/wkhook.pb-c.h
$(B)/lib/outbound/%.o: CFLAGS_ALL += -I$(B)/gen
$(B)/lib/http/api/docs.o: lib/http/pages/docs/index.html
$(B)/lib/http/api/cluster.o: lib/http/pages/console/index.html
# These objects embed files with .incbin. In its depend mode, ccache does not notice when those files change.
$(B)/lib/http/api/docs.o $(B)/lib/http/api/cluster.o $(B)/bindings/postgres/schema.o: export CCACHE_DISABLE = 1
# What protoc-c makes of a .proto is never committed.
$(B)/gen/wkhook.pb-c.c $(B)/gen/wkhook.pb-c.h &: lib/outbound/wkhook.proto
	@mkdir -p $(@D)
	$(Q)protoc-c --proto_path=lib/outbound --c_out=$(B)/gen $<
$(B)/gen/pdk.pb-c.c $(B)/gen/pdk.pb-c.h &: lib/plugin/pdk.proto
	@mkdir -p $(@D)
	$(Q)protoc-c --proto_path=lib/plugin --c_out=$(B)/gen $<
PDK_OBJ := $(filter $(B)/lib/plugin/%,$(LIB_OBJ)) $(B)/lib/http/api/plugin_route.o
$(PDK_OBJ): | $(B)/gen/pdk.pb-c.h
$(PDK_OBJ): CFLAGS_ALL += -I$(B)/gen
$(B)/gen/%.o: $(B)/gen/%.c
	$(Q)$(CC) $(CFLAGS_ALL) -c -o $@ $<
$(B)/test/%.o: test/%.c
	@mkdir -p $(@D)
	$(Q)$(CC) $(CFLAGS_ALL) -Itest/support -Itest/sim -c -o $@ $<

include lib/link.mk
$(B)/wkim-server: $(SERVER_OBJ) $(B)/libwkim.a
	$(Q)$(CC) -o $@ $(SERVER_OBJ) $(B)/libwkim.a $(LDFLAGS_ALL) $(SERVER_LIBS) $(LIB_LIBS)

# The server's allocator; the library uses that of its program, and sanitizers bring their own.
ifeq ($(SAN),)
$(B)/server/heap.o: CFLAGS_ALL += -DWKIM_JEMALLOC
SERVER_LIBS += -ljemalloc
endif

# The example file says every default.
$(B)/defaults: $(B)/wkim-server server/defaults.sh
	@sh server/defaults.sh $< server/wk.yaml
	@touch $@

# ---- tests ---------------------------------------------------------------------------------------
$(B)/libtestsupport.a: $(SUPPORT_OBJ)
	@mkdir -p $(@D); rm -f $@
	$(Q)$(AR) rcs $@ $(SUPPORT_OBJ)
# There are some 200 of these programs, and most take longer to optimise and to link with ld than to run.
# mold is no alternative: version 1.10 loops for ever on some of them, and writes others that do not load.
# The lld of LLVM 22 comes first. make check also runs where only the distribution's default lld exists, or none.
LLD_22 := $(dir $(wildcard /usr/lib/llvm-22/bin/ld.lld))
TEST_LINKER := $(if $(CROSS),,$(if $(LLD_22)$(shell command -v ld.lld),-fuse-ld=lld $(LLD_22:%=-B%)))
$(B)/test/unit/%.o: CFLAGS_ALL += -O0 -Wno-format-truncation
$(TEST_BIN): $(B)/%: $(B)/%.o $(B)/libwkim-internal.a $(B)/libtestsupport.a
	$(Q)$(CC) $(TEST_LINKER) -o $@ $< $(B)/libtestsupport.a $(B)/libwkim-internal.a $(LDFLAGS_ALL) -lcmocka $(LIB_LIBS)
$(B)/test/unit/server/%.o: CFLAGS_ALL += -Iserver
$(B)/test/unit/server/test_grpc_conn.o: CFLAGS_ALL += -I$(B)/gen
$(B)/test/unit/server/test_grpc_conn.o: | $(B)/gen/wkhook.pb-c.h
$(B)/test/sim/sim: $(SIM_SRC:%.c=$(B)/%.o) $(B)/libwkim-internal.a $(B)/libtestsupport.a
	$(Q)$(CC) -o $@ $(SIM_SRC:%.c=$(B)/%.o) $(B)/libtestsupport.a $(B)/libwkim-internal.a $(LDFLAGS_ALL) $(LIB_LIBS)
$(B)/test/scenario/raft_core: $(B)/test/scenario/raft_core.o $(B)/libwkim-internal.a
	$(Q)$(CC) -o $@ $^ $(LDFLAGS_ALL) $(LIB_LIBS)
$(B)/test/sim/nodes/nodes: $(NODES_SRC:%.c=$(B)/%.o) $(B)/libwkim-internal.a
	$(Q)$(CC) -o $@ $^ -Wl,@test/sim/nodes/wrapped.txt $(LDFLAGS_ALL) $(LIB_LIBS)
$(B)/test/perf/%: $(B)/test/perf/%.o $(B)/libwkim-internal.a $(B)/libtestsupport.a
	$(Q)$(CC) -o $@ $< $(B)/libtestsupport.a $(B)/libwkim-internal.a $(LDFLAGS_ALL) $(LIB_LIBS)

$(B)/wkload: $(LOAD_OBJ) $(B)/libwkim.a
	$(Q)$(CC) -o $@ $^ $(LDFLAGS_ALL) $(LIB_LIBS) -lm

test: $(TEST_BIN) ## unit, property, scenario and allocation-failure tests (no installation)
	$(Q)JOBS=$(JOBS) sh test/run.sh $(TEST_BIN)


# ---- what people type ------------------------------------------------------------------------------
# Installs those of a list of packages that are missing; needs root or sudo only then.
APT_LOCK := flock -o Makefile
PROBE = CC='$(CC)' CXX='$(CXX)' CFLAGS='$(CFLAGS)' LDFLAGS='$(LDFLAGS)' SUDO='$(SUDO)' sh lib/deps.sh
install_deps = @OPTIONAL='$(2)' $(PROBE) install $(1)

# A plain make installs nothing, and says what is missing before the compiler does.  Only the server needs jemalloc.
PLAIN_GOALS := $(filter all lib server load,$(or $(MAKECMDGOALS),all))
$(LIB_OBJ) $(SERVER_OBJ) $(LOAD_OBJ) $(foreach e,c h,$(B)/gen/wkhook.pb-c.$(e) $(B)/gen/pdk.pb-c.$(e)): | $(if $(PLAIN_GOALS),$(B)/probed)
$(B)/probed: | $(filter deps,$(MAKECMDGOALS))
	@$(PROBE) check $(filter-out pkg-config $(if $(filter all server,$(PLAIN_GOALS)),,libjemalloc-dev),$(DEPS_BUILD))
	@mkdir -p $(@D) && touch $@

deps: ## install the packages the build needs, if missing
ifdef CROSS
	$(call install_deps,g++-$(TRIPLET) pkg-config protobuf-c-compiler)
	@sh pkgconfig/sysroot.sh $(CROSS) $(SYSROOT) $(filter %-dev,$(DEPS_BUILD)) libpq-dev libcmocka-dev
else
	$(call install_deps,$(DEPS_BUILD))
endif

# The pages are optional: without Node.js the server starts without them and says so.
# Whatever needs them runs make web. It leaves pages of the present sources or none, and needs Node.js only to build.
WEB_PAGES := chatdemo console
WEB_IS_CURRENT := sh server/web/build.sh --check build/web
web: ## build the demo page and the console into build/web
	-@$(WEB_IS_CURRENT) || $(PROBE) install $(DEPS_WEB)
	@if command -v npm >/dev/null 2>&1; then sh server/web/build.sh build/web; \
	elif ! $(WEB_IS_CURRENT); then rm -rf build/web; echo "web: Node.js cannot be had, going on without the demo page and the console"; fi

# Optional like the pages. Any Go from 1.21 on has GOTOOLCHAIN, and fetches the release that the program needs.
.PHONY: v3-data
v3-data: ## build the program with which wkim-from-v3 reads the data of WuKongIM 3 (Go)
	@if [ -n "$$(go env GOTOOLCHAIN 2>/dev/null)" ]; then sh server/tools/v3data/build.sh $(B) $(CROSS); \
	else rm -f $(B)/from-v3-data; echo "v3-data: there is no Go 1.21 or later, going on without the reader of WuKongIM 3's data"; fi

# The pages are built beside the server.
.PHONY: dev
DEV_DIR ?= build/dev$(if $(filter-out 1,$(NODES)),-$(NODES)-nodes)
dev: deps ## build and start a development server with the demo (NODES=3: a cluster; data in build/dev)
	@echo "building wkim-server"
	@$(MAKE) -j$(JOBS) --no-print-directory web server
	@exec $(if $(filter-out 1,$(NODES)),bash server/dev-cluster.sh $(B)/wkim-server "$(DEV_DIR)" "$(NODES)",$(B)/wkim-server dev --set "rootDir=$(DEV_DIR)")

# The page comes while the server runs already; the server finds it by itself.
RUN_DIR ?= build/run
CONFIG ?= server/wk.yaml
run: deps ## build and start one node with the built-in defaults (data in build/run; CONFIG=server/wk.yaml)
	@echo "building wkim-server"
	@$(MAKE) -j$(JOBS) --no-print-directory server
	@sh server/run.sh $(B) $(RUN_DIR) $(CONFIG)

.PHONY: run-cluster
CLUSTER_DIR ?= build/cluster
run-cluster: deps ## the same as three local nodes; Ctrl-C stops them (data in build/cluster)
	@$(MAKE) -j$(JOBS) --no-print-directory server
	@$(MAKE) --no-print-directory web || echo "starting without the demo page and the console"
	@exec bash server/run-cluster.sh $(B)/wkim-server "$(CLUSTER_DIR)"

check: test-deps ## install what is missing, build, pass the tests
	@$(MAKE) --no-print-directory check-build
	@KEEP_GOING=1 python3 test/runner/steps.py check

examples: lib ## build examples/ against an installed copy
	@$(MAKE) --no-print-directory install-lib DESTDIR=$(abspath $(B))/stage PREFIX=/usr >/dev/null
	@mkdir -p $(B)/examples
	@for e in $(EXAMPLES); do n=$$(basename $$e .c); \
	  PKG_CONFIG_PATH=$(abspath $(B))/stage/usr/lib/pkgconfig PKG_CONFIG_SYSROOT_DIR=$(abspath $(B))/stage \
	  sh -c "$(CC) $(subst gnu,c,$(firstword $(STD_C))) -Wall -Wextra $(FATAL) -o $(B)/examples/$$n $$e \$$(pkg-config --cflags --libs wkim)" || exit 1; done

AT := $(DESTDIR)$(PREFIX)
# The pages, wkim-mirror and the tools in Python need packages beyond those of make deps. Without them, the last lines say what was left out.
install: deps ## install what is missing, build, install all of it (PREFIX, SYSCONFDIR, DESTDIR)
	$(call install_deps,libpq-dev) || true
	$(call install_deps,python3) || true
	@$(MAKE) -j$(JOBS) --no-print-directory all
	@$(MAKE) --no-print-directory web || true
	@$(MAKE) --no-print-directory v3-data || true
	@$(MAKE) --no-print-directory install-lib install-server
	@if $(PROBE) check libpq-dev 2>/dev/null; then $(MAKE) -s -j$(JOBS) --no-print-directory install-mirror; \
	else echo "left out: wkim-mirror, which needs PostgreSQL's headers (libpq-dev in Debian). An installed copy stays as it is."; fi

install-lib: lib ## install only the libraries and their headers (PREFIX, DESTDIR)
	install -d $(AT)/include/wkim/sys $(AT)/lib/pkgconfig
	install -m 644 include/wkim/*.h bindings/cpp/*.hpp $(AT)/include/wkim/
	install -m 644 include/wkim/sys/*.h $(AT)/include/wkim/sys/
	install -m 644 $(LIBRARIES:%=$(B)/lib%.a) $(AT)/lib/
	install -m 755 $(LIBRARIES:%=$(B)/lib%.so.$(VERSION)) $(AT)/lib/
	for l in $(LIBRARIES); do \
	  ln -sf lib$$l.so.$(VERSION) $(AT)/lib/lib$$l.so.$(SOVERSION) && ln -sf lib$$l.so.$(SOVERSION) $(AT)/lib/lib$$l.so && \
	  sed -e 's|@PREFIX@|$(PREFIX)|' -e 's|@VERSION@|$(VERSION)|' pkgconfig/$$l.pc.in > $(AT)/lib/pkgconfig/$$l.pc || exit 1; done
	install -d $(AT)/lib/cmake/wkim
	for f in wkim-config.cmake wkim-config-version.cmake; do \
	  sed -e 's|@VERSION@|$(VERSION)|' -e 's|@SOVERSION@|$(SOVERSION)|' pkgconfig/$$f.in > $(AT)/lib/cmake/wkim/$$f || exit 1; done
	@[ -n "$(DESTDIR)" ] || [ "$$(id -u)" != 0 ] || ldconfig

# A wk.yaml that is there already is the operator's. It holds secrets, so only root and the service may read it:
# wkim-user.service gives it to the service's group.
UNITS := wkim.service wkim-user.service wkim-backup.service
install-server: server load
	install -d $(AT)/bin $(AT)/share/wkim $(AT)/lib/systemd/system $(DESTDIR)$(SYSCONFDIR)/wkim
	install -m 755 $(B)/wkim-server $(B)/wkload $(AT)/bin/
	[ -f $(DESTDIR)$(SYSCONFDIR)/wkim/wk.yaml ] || install -m 640 server/wk.yaml $(DESTDIR)$(SYSCONFDIR)/wkim/
	@find $(DESTDIR)$(SYSCONFDIR)/wkim/wk.yaml -type f -perm -o=r -printf 'warning: every user can read %p. To keep it to root and the service: chmod 640 %p\n'
	for u in $(UNITS); do \
	  sed -e 's|@PREFIX@|$(PREFIX)|' -e 's|@SYSCONFDIR@|$(SYSCONFDIR)|' pkgconfig/systemd/$$u.in > $(AT)/lib/systemd/system/$$u || exit 1; done
	install -m 755 server/tools/wkim-backup $(AT)/bin/
	install -m 755 server/tools/from_v3.py $(AT)/bin/wkim-from-v3
	install -m 755 server/tools/compare.py $(AT)/bin/wkim-compare
	install -m 755 server/tools/capacity.py $(AT)/bin/wkim-capacity
	install -m 755 server/tools/convert.py $(AT)/bin/wkim-convert
	install -m 755 server/tools/setup_server.py $(AT)/bin/wkim-setup
	install -D -m 644 -t $(AT)/share/wkim/wkim_setup server/tools/wkim_setup/*.py
	install -m 644 server/wk.yaml examples/caddy/Caddyfile examples/monitoring/alerts.yml $(AT)/share/wkim/
	install -D -m 644 -t $(AT)/share/wkim/wkim_convert server/tools/wkim_convert/*.py
	install -D -m 644 -t $(AT)/share/wkim/wkim_from_v3 server/tools/wkim_from_v3/*.py server/tools/wkim_from_v3/v3_keys.def
	@if [ -f $(B)/from-v3-data ]; then install -D -m 755 -t $(AT)/libexec/wkim $(B)/from-v3-data && \
	  install -m 644 $(B)/from-v3-data.licenses $(AT)/share/wkim/; \
	else echo "left out: the reader of WuKongIM 3's data, which make v3-data builds with Go. An installed copy stays as it is."; fi
	install -m 644 pkgconfig/systemd/wkim-backup.timer $(AT)/lib/systemd/system/
	@if $(WEB_IS_CURRENT); then rm -rf $(WEB_PAGES:%=$(AT)/share/wkim/%) && cp -R $(WEB_PAGES:%=build/web/%) $(AT)/share/wkim/; \
	else echo "left out: the demo page and the console, which make web builds with Node.js 18 or later. Installed copies stay as they are."; fi

uninstall: ## remove what install put there, but the configuration
	rm -rf $(AT)/include/wkim $(AT)/lib/cmake/wkim $(AT)/share/wkim $(AT)/libexec/wkim
	rm -f $(LIBRARIES:%=$(AT)/lib/lib%.*) $(LIBRARIES:%=$(AT)/lib/pkgconfig/%.pc) $(AT)/lib/systemd/system/wkim.service $(AT)/lib/systemd/system/wkim-user.service $(AT)/bin/wkim-server $(AT)/bin/wkload
	rm -f $(AT)/bin/wkim-setup $(AT)/bin/wkim-from-v3 $(AT)/bin/wkim-convert $(AT)/bin/wkim-compare $(AT)/bin/wkim-capacity $(AT)/bin/wkim-backup $(AT)/lib/systemd/system/wkim-backup.service $(AT)/lib/systemd/system/wkim-backup.timer
	@[ -n "$(DESTDIR)" ] || [ "$$(id -u)" != 0 ] || ldconfig

wheel: deps ## Python package with all libraries in it (build/wheels)
	$(if $(CROSS),$(error a wheel cannot be cross-built))
	$(call install_deps,python3-venv)
	@$(MAKE) --no-print-directory web
	@sh bindings/python/wheel.sh

.PHONY: deb release reproducible
deb: deps ## Debian packages of library, headers and server (build/deb; CROSS=arm64)
	$(call install_deps,dpkg-dev)
	@$(MAKE) -j$(JOBS) --no-print-directory all web v3-data
	@$(PACKAGING) sh pkgconfig/deb.sh $(VERSION) $(CROSS)

release: ## all packages of HEAD with signed checksums (build/release; KEY=id of a GnuPG key)
	$(call install_deps,git gpg gpg-agent)
	@sh pkgconfig/release.sh sign "$(KEY)"

reproducible: ## two builds of HEAD give the same packages
	@sh pkgconfig/release.sh compare

dist: ## source archive
	@mkdir -p build
	git archive --prefix=libwkim-$(VERSION)/ -o build/libwkim-$(VERSION).tar.gz HEAD

# Each of these goals runs a parallel make of its own, or removes build/. Nothing may run beside that, as in
# make -j all install, because two makes would write the same files.
SERIAL_GOALS := clean dev run run-cluster install check quick integration release-check deb archive wheel bare-packages \
	docs api-docs docs-test check-build unit-build ci-build compat-builds file-systems setup-changes $(if $(LONG),deployment ways)
ifneq ($(filter $(SERIAL_GOALS),$(MAKECMDGOALS)),)
.NOTPARALLEL:
endif

# The suites' targets live beside the suites. Those that draw cases at random take SEED.
SEED ?= fresh
include $(sort $(wildcard bindings/*/targets.mk pkgconfig/targets.mk test/*/targets.mk))

-include $(LOAD_OBJ:.o=.d) $(LIB_OBJ:.o=.d) $(SERVER_OBJ:.o=.d) $(SUPPORT_OBJ:.o=.d) $(TEST_BIN:=.d) $(SIM_SRC:%.c=$(B)/%.d) $(NODES_SRC:%.c=$(B)/%.d) $(B)/test/scenario/raft_core.d

clean: ## remove build/
	rm -rf build
