.PHONY: flood-short
flood-short: all test-deps $(B)/test/flood/strangers ## make flood in one minute
	@sh test/suites.sh "python3 test/flood/flood.py --short"

.PHONY: flood
$(B)/test/flood/strangers: $(B)/test/flood/strangers.o
	$(Q)$(CC) -o $@ $< $(LDFLAGS_ALL)
flood: all $(B)/test/flood/strangers ## thousands of strangers on each port beside two pairs that chat
	@python3 test/flood/flood.py
