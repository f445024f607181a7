# wkim-server with a socket for the record calls (server/record_socket.c).
$(B)/linear/server: $(B)/test/linear/server/record_socket.o $(SERVER_OBJ) $(B)/libwkim.a
	@mkdir -p $(@D)
	$(Q)$(CC) -o $@ $^ -Wl,--wrap=wkim_service_start,--wrap=wkim_service_free $(LDFLAGS_ALL) $(SERVER_LIBS) $(LIB_LIBS)

linear: $(B)/linear/server
