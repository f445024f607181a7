LAYOUT_PROBE := $(B)/test/layouts/probe
LAYOUT_OBJ := $(addprefix $(B)/test/layouts/,probe.o codecs.o found.o)
$(B)/test/layouts/found.c: FORCE
	@mkdir -p $(@D)
	@python3 test/layouts/layouts.py source $@
$(B)/test/layouts/found.o: $(B)/test/layouts/found.c
	$(Q)$(CC) $(CFLAGS_ALL) -Itest/layouts -c -o $@ $<
$(LAYOUT_OBJ): CFLAGS_ALL += -O0 -Wno-format-truncation
$(LAYOUT_PROBE): $(LAYOUT_OBJ) $(B)/libwkim-internal.a
	$(Q)$(CC) $(TEST_LINKER) -o $@ $^ $(LDFLAGS_ALL) $(LIB_LIBS)
-include $(LAYOUT_OBJ:.o=.d)

.PHONY: layouts layouts-record layouts-freeze
layouts: $(LAYOUT_PROBE) ## rows, log commands and peer messages keep the bytes that releases wrote
	@sh test/suites.sh "python3 test/layouts/layouts.py check $<" "python3 test/layouts/test_layouts.py $<"

layouts-record: $(LAYOUT_PROBE) ## record the bytes of layouts that are new since the last release (REVIEWED=function)
	@python3 test/layouts/layouts.py record $< $(REVIEWED)

layouts-freeze: $(LAYOUT_PROBE) ## mark the bytes of this version as released
	@python3 test/layouts/layouts.py freeze $<
