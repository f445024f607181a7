# Links libwkim and its two subsets, libwkim-node and libwkim-codec (docs/features/linking.md).
NM ?= nm
OBJCOPY ?= objcopy
SERVICE_OBJ := $(filter $(SERVICE_ROOMS:%=$(B)/lib/%/%) $(B)/gen/%,$(LIB_OBJ))
NODE_OBJ := $(filter-out $(SERVICE_OBJ),$(LIB_OBJ))

# The codec's public functions, and the objects that they need.
CODEC_OBJ := $(addprefix $(B)/lib/,node/codec.o proto/id.o base/version.o)
$(B)/codec.o: $(CODEC_OBJ) $(filter $(B)/lib/base/% $(B)/lib/crypto/% $(B)/lib/proto/%,$(LIB_OBJ))
	@rm -f $@.a
	$(Q)$(AR) rcs $@.a $^ && $(LD) -r -u wkim_str -o $@ $(CODEC_OBJ) $@.a
# So that the linker can drop the thread that makes a server's keys ahead.
$(addprefix $(B)/lib/,crypto/keys.o crypto/stock.o base/thread.o): CFLAGS_ALL += -ffunction-sections

# ---- shared libraries ----------------------------------------------------------------------------
# Programs bring other libraries with the function names of libevent (libev) and SQLite (their own build).
# Neither has symbol versions, so only private copies keep our calls apart.  PRIVATE_LIBS=0 does without.
PRIVATE_LIBS ?= 1
PRIVATE := $(if $(filter 1,$(PRIVATE_LIBS)),$(B)/private/made)
$(B)/private/made: export CC := $(CC)
$(B)/private/made: export OBJCOPY := $(OBJCOPY)
$(B)/private/made: lib/private.sh $(B)/lib/loop/private.o
	$(Q)sh $^ $(@D) event_core event_extra event_openssl event_pthreads
	$(Q)sh $^ $(@D) sqlite3
	@touch $@

# Some linkers refuse a version script with names that the library lacks.
# nodelete: exit handlers and RocksDB's threads outlive a dlclose.
# Only a library that waits for the private copies may search their folder, or it could meet a half-written one.
$(B)/libwkim.so: $(LIB_OBJ) $(PRIVATE)
$(B)/libwkim-node.so: $(NODE_OBJ) $(PRIVATE)
$(B)/libwkim-codec.so: $(B)/codec.o
$(LIBRARIES:%=$(B)/lib%.so): lib/libwkim.map
	$(Q)$(NM) -g --defined-only $(filter %.o,$^) | \
	  awk 'NR == FNR { has[$$3 ";"]; next } $$1 !~ /^wkim_/ || $$1 in has' - lib/libwkim.map | \
	  sed -z 's/global:\n}/}/g' > $(@:.so=.map)
	$(Q)$(CC) -shared -Wl,-soname,$(@F).$(SOVERSION),--version-script=$(@:.so=.map),-z,nodelete -o $@.$(VERSION) \
	  $(filter %.o,$^) $(if $(filter $(PRIVATE),$^),-L$(B)/private) $(LDFLAGS_ALL) \
	  -Wl,--exclude-libs,ALL,--gc-sections,--as-needed,--start-group $(LIB_LIBS) -Wl,--end-group -lm
	@ln -sf $(@F).$(VERSION) $@.$(SOVERSION)
	@ln -sf $(@F).$(SOVERSION) $@

# ---- static libraries ----------------------------------------------------------------------------
# Internal names get a prefix, so that they cannot clash with the program's.  C++ names stay: the linker
# merges them with those of the program and of RocksDB.
$(B)/wkim-renames: $(LIB_OBJ)
	$(Q)$(NM) -g --defined-only $^ > $(B)/wkim-names
	$(Q)awk '$$3 ~ /^[a-z]/ && $$3 !~ /^wkim_/ { print $$3, "wkim__" $$3 }' $(B)/wkim-names > $@
$(B)/wkim-node.o: $(NODE_OBJ)
$(B)/wkim-service.o: $(SERVICE_OBJ)
$(B)/wkim-codec.o: $(B)/codec.o
$(B)/wkim-node.o $(B)/wkim-service.o $(B)/wkim-codec.o: $(B)/wkim-renames
	$(Q)$(LD) -r -o $@.all $(filter %.o,$^)
	$(Q)$(OBJCOPY) --redefine-syms=$(B)/wkim-renames $@.all $@ && rm $@.all

# Two members, so that a program without a service needs neither libcurl nor the service's other libraries.
$(B)/libwkim.a: $(B)/wkim-node.o $(B)/wkim-service.o
$(B)/libwkim-node.a: $(B)/wkim-node.o
$(B)/libwkim-codec.a: $(B)/wkim-codec.o
# Internal names stay visible here; only tests link it.
$(B)/libwkim-internal.a: $(LIB_OBJ)
$(LIBRARIES:%=$(B)/lib%.a) $(B)/libwkim-internal.a:
	@rm -f $@
	$(Q)$(AR) rcs $@ $^
