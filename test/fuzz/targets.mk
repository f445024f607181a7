# The library is compiled again, by clang, so that coverage guides the search everywhere.
CLANG ?= clang
FUZZ_SECONDS ?= 10
FUZZ_OPT ?= -O1
FUZZ := build/fuzz/tree$(FUZZ_OPT)
FUZZ_NAMES := $(or $(ONLY),$(patsubst test/fuzz/%.c,%,$(sort $(wildcard test/fuzz/fuzz_*.c))))
FUZZ_OBJ := $(patsubst %.c,$(FUZZ)/%.o,$(LIB_SRC) $(SUPPORT_SRC) server/options.c server/settings.c bindings/postgres/json.c \
	$(B)/gen/wkhook.pb-c.c $(B)/gen/pdk.pb-c.c) $(LIB_CXX:%.cc=$(FUZZ)/%.o)
FUZZ_FLAGS := $(FUZZ_OPT) -g1 -fno-omit-frame-pointer -fno-strict-aliasing -pthread -D_GNU_SOURCE -DWKIM_COMMIT='"fuzz"' \
	-Iinclude -Ilib -Iserver -Itest/support -I$(B)/gen -MMD -MP $(SANITIZE_address)

$(FUZZ)/%.o: %.c | $(B)/gen/wkhook.pb-c.h $(B)/gen/pdk.pb-c.h
	@mkdir -p $(@D)
	$(Q)$(CLANG) -std=gnu11 $(FUZZ_FLAGS) -fsanitize=fuzzer-no-link -c -o $@ $<
$(FUZZ)/%.o: %.cc
	@mkdir -p $(@D)
	$(Q)$(CLANG) -std=c++20 $(FUZZ_FLAGS) -fno-rtti -fno-exceptions -fno-sanitize=function -c -o $@ $<
$(FUZZ)/all.a: $(FUZZ_OBJ)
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
	@$(MAKE) -s -j$(JOBS) --no-print-directory $(FUZZ_NAMES:%=$(FUZZ)/%)

fuzz: fuzz-build ## every decoder under libFuzzer and ASan (FUZZ_SECONDS each; ONLY="fuzz_ws ...")
	@sh test/fuzz/run.sh $(FUZZ_SECONDS) $(FUZZ_NAMES:%=$(FUZZ)/%)
