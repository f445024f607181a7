.PHONY: linear
linear: ROUNDS = 10
linear: server $(B)/test/fault/shim.so ## porcupine checks what clients of failing servers see (root, Go; ROUNDS, SEED, FAULTS, NODES, REPLICAS)
	$(call install_deps,$(DEPS_TEST) $(DEPS_SDK) iproute2)
	@cd test/linear && go test -vet=off . && go build -o $(abspath $(B))/linear/check .
	@sh test/network.sh python3 test/linear/linear.py --rounds $(ROUNDS) --nodes $(or $(NODES),3) --replicas $(or $(REPLICAS),3) $(if $(filter fresh,$(SEED)),,--seed $(SEED)) $(B)/linear/check $(FAULTS)

# wkim-server with a socket for the record calls (server/record_socket.c).
$(B)/linear/server: $(B)/test/linear/server/record_socket.o $(SERVER_OBJ) $(B)/libwkim.a
	@mkdir -p $(@D)
	$(Q)$(CC) -o $@ $^ -Wl,--wrap=wkim_service_start,--wrap=wkim_service_free $(LDFLAGS_ALL) $(SERVER_LIBS) $(LIB_LIBS)

linear: $(B)/linear/server
