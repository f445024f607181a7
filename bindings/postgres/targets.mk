MIRROR_OBJ := $(patsubst %.c,$(B)/%.o,$(sort $(wildcard bindings/postgres/*.c)))

$(MIRROR_OBJ): $(B)/%.o: %.c | mirror-deps
	@mkdir -p $(@D)
	$(Q)$(CC) $(filter-out -Ilib,$(CFLAGS_ALL)) $$(pkg-config --cflags libpq) -c -o $@ $<
$(B)/bindings/postgres/schema.o: bindings/postgres/schema.sql bindings/postgres/details.sql
$(B)/wkim-mirror: $(MIRROR_OBJ)
	$(Q)$(CC) -o $@ $^ $(LDFLAGS_ALL) -lpq -lcurl -ljansson -lcrypto
-include $(MIRROR_OBJ:.o=.d)

.PHONY: mirror mirror-deps install-mirror uninstall-mirror
mirror: $(B)/wkim-mirror ## wkim-mirror, which copies the change feed into PostgreSQL
mirror-deps: deps
	$(call install_deps,libpq-dev)
uninstall: uninstall-mirror

install-mirror: mirror
	install -D -m 755 $(B)/wkim-mirror $(AT)/bin/wkim-mirror

uninstall-mirror:
	rm -f $(AT)/bin/wkim-mirror
