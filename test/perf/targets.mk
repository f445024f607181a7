.PHONY: overhead
CALLS ?= 10000000
ASAN_CALLS ?= $(CALLS)
overhead: all ## sends through each binding beside the C API: rate, memory, leaks (CALLS, ASAN_CALLS, ONLY="Go ...")
	$(call install_deps,$(DEPS_TEST) $(DEPS_SDK))
	@[ $(ASAN_CALLS) = 0 ] || $(MAKE) -j$(JOBS) --no-print-directory SAN=address build/address/libwkim.so
	@CC="$(CC)" CXX="$(CXX)" python3 test/perf/overhead/overhead.py $(CALLS) $(ASAN_CALLS) $(ONLY)

.PHONY: large-group
large-group: all ## a group of 100,000 members beside small channels
	@python3 test/perf/large_group.py

.PHONY: move-in
MESSAGES ?= 10000000
move-in: all $(B)/test/perf/old_data $(B)/test/perf/data_sum ## import of 10 million messages of version 2 (MESSAGES): rate, memory, kills, pause
	@python3 test/perf/move_in.py --messages $(MESSAGES)

.PHONY: manager-bench
manager-bench: server ## the first page of each manager list, with a million messages
	@sh test/network.sh python3 test/perf/manager_lists.py

# The release that perf and perf-moderation compare with, built with the same optimisation as this tree.
PERF_BASELINE ?= $(B)/baseline-107f96da/build/wkim-server

$(B)/baseline-107f96da/build/wkim-server:
	@mkdir -p $(B)/baseline-107f96da
	@git archive 107f96da | tar -x -C $(B)/baseline-107f96da
	@$(MAKE) -s -C $(B)/baseline-107f96da -j$(JOBS) SAN= OPT='$(OPT) -w' COMMIT=107f96da server

.PHONY: perf-moderation
perf-moderation: all $(B)/test/perf/allow_endpoint $(PERF_BASELINE) ## cost of the checks before delivery (ARGS="--rounds 8 --pairs 20")
	@sh test/network.sh python3 test/perf/moderation.py $(PERF_BASELINE) $(ARGS)

perf: server load $(PERF_BASELINE) ## speed as ratios to release 107f96da, Redis, NATS and TCP (ARGS="--rounds 5 logins"; --help lists the rows)
	$(call install_deps,$(DEPS_PERF) caddy nats-server)
	@WKIM_BUILD=$(B) sh test/perf/run.sh --baseline $(PERF_BASELINE) $(ARGS)

.PHONY: perf-features
perf-features: server ## what each optional feature adds to the cost of a message (ARGS="--nodes 3 search")
	@WKIM_BUILD=$(B) sh test/network.sh python3 test/perf/features.py $(ARGS)

.PHONY: perf-growth
# Only the rows `room` and `sends` need the release, and only the rows `shown*` the adapter.
perf-growth: $(if $(filter room sends --%,$(or $(ARGS),room)),$(PERF_BASELINE))
perf-growth: $(if $(filter shown% --%,$(or $(ARGS),shown)),web app-packages)
perf-growth: server load ## one node with 100,000 and 1 million channels, and with 1 and 10 million messages (ARGS)
	@WKIM_BUILD=$(B) WKIM_BASELINE=$(PERF_BASELINE) python3 test/perf/growth.py $(ARGS)

.PHONY: perf-memory
perf-memory: server load ## resident memory per idle connection and per replica (CONNECTIONS=5000)
	@sh test/network.sh python3 test/perf/memory.py

LAST_RELEASE := build/6484a553/build/wkim-server
$(LAST_RELEASE):
	@test -d build/6484a553 || { mkdir -p build/6484a553 && git archive 6484a553 | tar -x -C build/6484a553; }
	@MAKEFLAGS= $(MAKE) -s -C build/6484a553 -j$(JOBS) OPT='$(OPT) -w' COMMIT=6484a553 server

.PHONY: perf-app
perf-app: server load $(LAST_RELEASE) ## a session's CPU time beside the last release, and the sessions a second of one core (ARGS=app-capacity)
	$(call install_deps,$(DEPS_PERF) caddy)
	@WKIM_BUILD=$(B) sh test/network.sh python3 test/perf/perf.py --baseline $(LAST_RELEASE) --rounds 1 $(or $(ARGS),app-session app-capacity)

.PHONY: perf-overload
perf-overload: server load ## a node of 512 MiB at four times its capacity: memory, answers and losses (root; ARGS="--help")
	$(call install_deps,$(DEPS_PERF))
	@WKIM_BUILD=$(B) sh test/network.sh python3 test/perf/overload.py $(ARGS)

.PHONY: perf-small-node
perf-small-node: server ## a node of 256 MiB writes to a million users: its peak memory (root; ARGS="--help")
	@WKIM_BUILD=$(B) sh test/network.sh python3 test/perf/small_node.py $(ARGS)

.PHONY: perf-files
perf-files: server $(LAST_RELEASE) ## memory while 100 slow clients move files of files.dir, and the CPU time of downloads and uploads
	$(call install_deps,nginx git)
	@sh test/network.sh python3 test/perf/files.py

.PHONY: perf-backup
perf-backup: server ## two backups of 100,000 attachments: the second one's share of the time, and the node's memory
	@sh test/network.sh python3 test/perf/backup_files.py

perf: $(B)/test/perf/reconnects

.PHONY: perf-threads
perf-threads: server load ## each thread role's share of the CPU time, and the ceiling that it implies (ARGS)
	$(call install_deps,$(DEPS_PERF))
	@WKIM_BUILD=$(B) sh test/network.sh python3 test/perf/threads.py $(ARGS)

SESSIONS ?= 1000000
SESSIONS_IN_GROUP ?= 100000
.PHONY: perf-sessions
perf-sessions: $(B)/test/perf/sessions ## a million sessions on one embedded node (SESSIONS, SESSIONS_IN_GROUP, ARGS="KEY=VALUE")
	@folder=$$(mktemp -d) && trap 'rm -rf "$$folder"' EXIT && $< "$$folder" $(SESSIONS) $(SESSIONS_IN_GROUP) connIdleTime=30m $(ARGS)

.PHONY: perf-writes
perf-writes: server $(B)/test/fault/shim.so ## bytes written for a stored byte under steady retention, at 1 and 10 GB (ARGS="--help")
	@sh test/network.sh python3 test/perf/write_amplification.py $(ARGS)

ROOM_ROWS := small10-release small-peak-release \
  $(foreach load,room20 room200 joins,$(load)-nats $(load)-three $(load)-nats3) \
  $(foreach load,room20 room200,$(load)-sdk $(load)-release)
.PHONY: perf-rooms
perf-rooms: server load $(LAST_RELEASE) ## live rooms beside core NATS and the last release: deliveries, joins and memory (ARGS="--rounds 5")
	$(call install_deps,$(DEPS_PERF) nats-server)
	@WKIM_BUILD=$(B) sh test/network.sh python3 test/perf/perf.py --baseline $(LAST_RELEASE) --rounds 2 $(ROOM_ROWS) $(ARGS)

.PHONY: perf-open perf-convert
perf-convert: ## wkim-convert on ten million unsorted messages: memory, and growth of the time (ARGS="--rows N")
	@mkdir -p build && python3 test/perf/convert_table.py $(ARGS)

perf-open: lib ## an empty node beside NATS: time to open and close it, and idle threads (ARGS="--idle 0")
	$(call install_deps,python3 nats-server)
	@$(CC) -O2 -Iinclude test/perf/empty_node.c -o $(B)/empty_node -L$(B) -lwkim-node -Wl,-rpath,$(abspath $(B))
	@sh test/network.sh python3 test/perf/open_close.py $(B)/empty_node $(ARGS)

.PHONY: room-churn
room-churn: server load ## 7,500 viewers come and go beside direct chats (idle machine; ARGS="--viewers 15000")
	$(call install_deps,$(DEPS_TEST))
	@sh test/suites.sh "WKIM_BUILD=$(B) sh test/network.sh python3 test/perf/room_churn.py $(ARGS)"

.PHONY: perf-link
perf-link: server app-packages $(PERF_BASELINE) ## a list and a bot's chat in Chromium at 256 kbit/s and 300 ms, against the last release (root)
	$(call install_deps,$(DEPS_BROWSER))
	@sh test/browser/run.sh --version >/dev/null
	@WKIM_BASELINE=$(PERF_BASELINE) sh test/network.sh node test/app/bench_link.mjs

.PHONY: perf-photos
perf-photos: server web app-packages ## the demo on a chat with 30 photos, in Chromium at 2 Mbit/s (root)
	$(call install_deps,$(DEPS_BROWSER))
	@sh test/browser/run.sh --version >/dev/null
	@sh test/network.sh node test/app/bench_photos.mjs

.PHONY: perf-login
perf-login: server $(LAST_RELEASE) ## instructions of a login, also for a user with the most devices, beside the last release
	$(call install_deps,valgrind)
	@WKIM_BUILD=$(B) sh test/network.sh python3 test/perf/login.py $(LAST_RELEASE) $(ARGS)

.PHONY: perf-delivery
perf-delivery: server load $(LAST_RELEASE) ## instructions of a send, a delivery and HTTP requests, and a group with silent members (ARGS="silent --nodes 3")
	$(call install_deps,valgrind)
	@WKIM_BUILD=$(B) sh test/network.sh python3 test/perf/delivery.py $(LAST_RELEASE) $(ARGS)
