.PHONY: archive
archive: deps ## the server with all its libraries, for any Linux (build/archive; CROSS=arm64)
	@$(MAKE) -j$(JOBS) --no-print-directory server $(B)/launcher web v3-data
	@$(PACKAGING) sh pkgconfig/archive.sh $(B) $(VERSION)

$(B)/launcher: pkgconfig/launcher.c
	@mkdir -p $(@D)
	$(Q)$(CC) -O2 $(WARN) -static -o $@ $<

# Debian 12's shared libevent needs glibc 2.36, and the private copy does not.
$(B)/wheel-server: $(SERVER_OBJ) $(B)/libwkim.a $(B)/lib/loop/private.o $(PRIVATE)
	$(Q)$(CC) -s -o $@ $(filter %.o %.a,$^) -L$(B)/private $(LDFLAGS_ALL) $(SERVER_LIBS) \
	  -Wl,--as-needed,--start-group $(LIB_LIBS) -Wl,--end-group -lm
