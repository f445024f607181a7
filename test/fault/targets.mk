.PHONY: faults-short
faults-short: all test-deps $(B)/test/fault/shim.so ## short forms of make fault and make nemesis (root)
	@sh test/suites.sh --parallel "python3 test/fault/fault.py --short" \
	  "sh test/network.sh python3 test/nemesis/nemesis.py --rounds 5 --seed 1 kill stop freeze cut_off mute bridge" \
	  "sh test/network.sh python3 test/nemesis/random_operator.py --seeds 2,15 --nodes 3 tables_damaged restore_online" \
	  "sh test/network.sh python3 test/nemesis/random_operator.py --nodes 2 remove_node threads_stall"

.PHONY: fault
# Preloaded into servers: it has to be found before libc and nothing else.
# With the tail calls of -O2, TSan still recognizes the calls from RocksDB, which it has to ignore.
$(B)/test/fault/%.so: test/fault/%.c
	@mkdir -p $(@D)
	$(Q)$(CC) $(STD_C) -O2 -g $(WARN) -D_GNU_SOURCE -fPIC -shared -pthread -o $@ $< -ldl
FAULT ?=
fault: all $(B)/test/fault/shim.so ## full disk, failing storage, damaged files, clocks (FAULT="--long", or names)
	@python3 test/fault/fault.py $(FAULT)
