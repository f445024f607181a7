# The library is compiled again, by clang, so that coverage guides the search everywhere.
CLANG ?= clang-22
FUZZ_SECONDS ?= 10
FUZZ_OPT ?= -O1
FUZZ := build/fuzz/tree$(FUZZ_OPT)$(if $(FUZZ_REUSE),-reuse)
# FUZZ_REUSE=1 is for runs of seconds, in which a fuzzer of a whole node tries too few inputs to gain from coverage.
# It takes these modules from the build with SAN=address, which has the same sanitizers.
FUZZ_REUSED := $(if $(FUZZ_REUSE),$(filter $(patsubst %,lib/%/%,im node cluster control store fulltext backup sim service \
	http/api http/client http/health http/manager http/metrics),$(LIB_SRC) $(LIB_CXX)))
FUZZ_REUSED_OBJ := $(patsubst %,build/address/%.o,$(basename $(FUZZ_REUSED)))
FUZZ_NAMES := $(or $(ONLY),$(patsubst test/fuzz/%.c,%,$(sort $(wildcard test/fuzz/fuzz_*.c))))
FUZZ_OBJ := $(patsubst %.c,$(FUZZ)/%.o,$(filter-out $(FUZZ_REUSED),$(LIB_SRC)) $(SUPPORT_SRC) server/options.c server/settings.c \
	bindings/postgres/json.c $(B)/gen/wkhook.pb-c.c $(B)/gen/pdk.pb-c.c) $(patsubst %.cc,$(FUZZ)/%.o,$(filter-out $(FUZZ_REUSED),$(LIB_CXX)))
FUZZ_FLAGS := $(FUZZ_OPT) -g1 -fno-omit-frame-pointer -fno-strict-aliasing -pthread -D_GNU_SOURCE -DWKIM_COMMIT='"fuzz"' \
	-Iinclude -Ilib -Iserver -Itest/support -I$(B)/gen -MMD -MP $(SANITIZE_address)

$(FUZZ)/%.o: %.c | $(B)/gen/wkhook.pb-c.h $(B)/gen/pdk.pb-c.h
	@mkdir -p $(@D)
	$(Q)$(CLANG) -std=gnu23 $(FUZZ_FLAGS) -fsanitize=fuzzer-no-link -c -o $@ $<
$(FUZZ)/%.o: %.cc
	@mkdir -p $(@D)
	$(Q)$(CLANG) -std=c++23 $(FUZZ_FLAGS) -fno-rtti -fno-exceptions -fno-sanitize=function -c -o $@ $<
$(FUZZ)/all.a: $(FUZZ_OBJ) $(FUZZ_REUSED_OBJ)
	@rm -f $@
	$(Q)$(AR) qcs $@ $^
$(FUZZ_NAMES:%=$(FUZZ)/%): $(FUZZ)/%: $(FUZZ)/test/fuzz/%.o $(FUZZ)/all.a
	$(Q)$(CLANG) -o $@ $^ $(SANITIZE_address) -fsanitize=fuzzer -pthread $(LIB_LIBS)
ifneq ($(filter $(FUZZ)/%,$(MAKECMDGOALS)),)
-include $(FUZZ_OBJ:.o=.d) $(FUZZ_NAMES:%=$(FUZZ)/test/fuzz/%.d)
endif

.PHONY: fuzz fuzz-build
fuzz-build: test-deps
	$(call install_deps,$(DEPS_FUZZ))
	$(if $(FUZZ_REUSE),@$(MAKE) -s -j$(JOBS) --no-print-directory SAN=address build/address/libwkim-internal.a)
	@$(MAKE) -s -j$(JOBS) --no-print-directory $(FUZZ_NAMES:%=$(FUZZ)/%)

fuzz: fuzz-build ## every decoder under libFuzzer and ASan (FUZZ_SECONDS each; ONLY="fuzz_ws ...")
	@sh test/fuzz/run.sh $(FUZZ_SECONDS) $(FUZZ_NAMES:%=$(FUZZ)/%)
