# Steps of test/suites.txt that prepare what the steps after them share.
.PHONY: test-deps check-build unit-build ci-deps ci-build
test-deps: deps
	$(call install_deps,$(DEPS_TEST),lld)

check-build:
	@$(MAKE) -j$(JOBS) --no-print-directory all $(B)/libwkim-internal.a
unit-build:
	@$(MAKE) -s -j$(JOBS) --no-print-directory $(SIMS) $(TEST_BIN) $(LAYOUT_PROBE)

ci-deps:
	$(call install_deps,$(sort $(DEPS_BUILD) $(DEPS_PUSH) $(DEPS_TEST) $(DEPS_LINT) $(DEPS_GUIDES) $(DEPS_FUZZ) $(DEPS_BROWSER) \
	  $(DEPS_HOSTS) $(DEPS_DOCS) btrfs-progs e2fsprogs xfsprogs libpq-dev lld-22 caddy ccache cmake curl fonts-wqy-microhei gcc-12 haproxy jq libnginx-mod-stream nginx pebble pgbouncer postgresql prometheus prometheus-alertmanager python3-botocore wget))
ci-build: check-build
	@$(MAKE) -s -j$(JOBS) --no-print-directory web app-packages mirror etcd-program $(B)/test/flood/strangers $(B)/test/fault/shim.so $(B)/test/fault/slow_disk.so
	@sh test/sdk/npm.sh
	@sh test/browser/run.sh --version >/dev/null

# Each part is broad and fast: the unit tests of the core, every route once, the protocols, a simulated and a real cluster.
.PHONY: quick
QUICK_BIN := $(filter $(addprefix $(B)/test/,unit/proto/% unit/session/% unit/raft/% unit/config/% unit/im/message/% scenario/%),$(TEST_BIN))
QUICK_API := test_http_v2 test_scenarios test_client_api test_websocket
quick: test-deps ## a first answer in about a minute on a built tree; make check is the full one
	@$(MAKE) -s -j$(JOBS) --no-print-directory server $(SIMS) $(QUICK_BIN) $(LAYOUT_PROBE)
	@WKIM_TEST_TAGS= JOBS=$(JOBS) sh test/suites.sh "python3 test/tidy/tidy.py" "python3 test/layouts/layouts.py check $(LAYOUT_PROBE)" \
	  "sh test/run.sh $(QUICK_BIN)" "sh test/sim/run.sh $(B) 1 10 10" \
	  "sh test/network.sh --if-root python3 test/api/run.py --quick test_docs $(QUICK_API)"

.PHONY: release-check test-tools
release-check: test-deps ## the long suites to pass before a release, besides CI (root; STEPS="asan soak", AGAIN=1)
	@CI=true KEEP_GOING=$(or $(KEEP_GOING),1) python3 test/runner/steps.py release $(STEPS)

.PHONY: timed
TIMED_BIN = $(patsubst %.c,$(B)/%,$(shell grep -l 'test_tagged("timed")' $(TEST_SRC)))
timed: all examples test-deps ## assertions on time, rates and resident memory; needs an idle machine (ONLY="test_wire ...")
	@$(MAKE) -s -j$(JOBS) --no-print-directory $(TIMED_BIN)
	@sh test/suites.sh "WKIM_TEST_TAGS=timed JOBS=1 sh test/run.sh $(TIMED_BIN)" "python3 test/api/run.py --timed $(ONLY)"

test-tools: lint-deps test-deps ## tests of the test runner and of make lint
	@sh test/suites.sh "python3 test/runner/test_runner.py" "python3 test/runner/test_steps.py" "python3 test/runner/test_deps.py" \
	  "python3 test/lint/test_lint.py"

.PHONY: unit-asan sanitized-unit server-asan server-tsan
# These parse what others send, or own most of the memory.
ASAN_SHORT := base hook im link listen loop node peer proto session store wal
UNIT_AREAS := $(or $(ONLY),$(if $(SHORT),$(ASAN_SHORT)))
UNIT_BIN := $(filter $(addprefix $(B)/test/unit/,$(or $(addsuffix %,$(UNIT_AREAS)),%)),$(TEST_BIN))
SANITIZED_BIN := $(if $(UNIT_AREAS),$(UNIT_BIN),$(TEST_BIN))

unit-asan: test-deps ## the C tests under ASan and UBSan (ONLY="base wal/test_crash": prefixes below test/unit; SHORT=1: the main ones)
	@$(MAKE) -j$(JOBS) --no-print-directory SAN=address sanitized-unit
sanitized-unit: $(SANITIZED_BIN)
	@JOBS=$(JOBS) sh test/sanitized.sh --programs-only $(B) $^

# Suites are named as in without_asan.txt: api/test_shown.
SERVER_SUITES = $(patsubst test/%.py,%,$(sort $(wildcard test/api/test_*.py test/cluster/test_*.py)))
ASAN_SUITES = $(filter-out $(shell grep '^[a-z]' test/runner/without_asan.txt),$(SERVER_SUITES))
# .ci/run --full sets SKIP_ASAN_SUITES, so that make api-long and make cluster do not repeat these. make check stays whole.
suites_of = $(notdir $(filter-out $(if $(SKIP_ASAN_SUITES),$(ASAN_SUITES)),$(filter $(1)/%,$(SERVER_SUITES))))
TSAN_SUITES := $(addprefix api/test_,http_v2 before_send websocket_options updates jwt manager_v2 webhook_grpc)
server-asan: KIND = address
server-tsan: KIND = thread
server-asan server-tsan: all test-deps $(B)/test/fault/shim.so $(B)/test/fault/slow_disk.so ## some API, cluster, plugin and search tests against a sanitized server
	@$(MAKE) -s -j$(JOBS) --no-print-directory SAN=$(KIND) build/$(KIND)/wkim-server
	@sh test/network.sh sh test/sanitized.sh --short build/$(KIND) $(if $(filter thread,$(KIND)),$(TSAN_SUITES),$(ASAN_SUITES))

.PHONY: examples-test
examples-test: examples ## the C examples run against an installed copy
	@sh test/examples.sh $(B)

.PHONY: asan tsan sanitized
asan tsan: examples load web $(B)/test/flood/strangers $(B)/test/fault/shim.so ## every suite but the browser under ASan and UBSan, or under TSan
	$(call install_deps,$(DEPS_BUILD) $(DEPS_TEST) $(DEPS_WEB) $(DEPS_SDK) nginx prometheus)
	@$(MAKE) -j$(JOBS) --no-print-directory SAN=$(if $(filter tsan,$@),thread,address) sanitized
sanitized: $(TEST_BIN) $(SIMS) $(B)/wkim-server
	@JOBS=$(JOBS) sh test/sanitized.sh $(B) $(TEST_BIN)
