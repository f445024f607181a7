LEGACY_OBJ := $(patsubst %.c,$(B)/%.o,$(sort $(wildcard bindings/legacy/src/*.c)))

# Without -Ilib: the adapter uses the public API only.
$(LEGACY_OBJ): $(B)/%.o: %.c
	@mkdir -p $(@D)
	$(Q)$(CC) $(filter-out -Ilib,$(CFLAGS_ALL)) -c -o $@ $<
$(B)/libwkim-legacy.a: $(LEGACY_OBJ)
	@rm -f $@
	$(Q)ar rcs $@ $^
-include $(LEGACY_OBJ:.o=.d)

.PHONY: legacy install-legacy uninstall-legacy
lib: $(B)/libwkim-legacy.a
install-lib: install-legacy
uninstall: uninstall-legacy

install-legacy: $(B)/libwkim-legacy.a
	install -d $(AT)/include/wkim-legacy/wkim $(AT)/lib/pkgconfig
	install -m 644 bindings/legacy/include/wkim/*.h $(AT)/include/wkim-legacy/wkim/
	install -m 644 $< $(AT)/lib/
	sed -e 's|@PREFIX@|$(PREFIX)|' -e 's|@VERSION@|$(VERSION)|' bindings/legacy/wkim-legacy.pc.in > $(AT)/lib/pkgconfig/wkim-legacy.pc

uninstall-legacy:
	rm -rf $(AT)/include/wkim-legacy
	rm -f $(AT)/lib/libwkim-legacy.a $(AT)/lib/pkgconfig/wkim-legacy.pc

legacy: lib ## programs written for 9114ef45 build and run against an installed wkim-legacy
	$(call install_deps,$(DEPS_TEST) git)
	@rm -rf $(B)/legacy
	@$(MAKE) -s --no-print-directory install-lib DESTDIR=$(abspath $(B))/legacy PREFIX=/usr
	@CC="$(CC) $(SANITIZE_$(SAN))" CXX="$(CXX) $(SANITIZE_$(SAN))" sh bindings/legacy/test/run.sh $(abspath $(B))/legacy
