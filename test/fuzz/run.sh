#!/bin/sh
# Builds every test/fuzz/fuzz_*.c with libFuzzer, AddressSanitizer and UndefinedBehaviorSanitizer and
# runs each SECONDS long; findings stay in build/fuzz/findings.  Ends with the counts.
# usage: test/fuzz/run.sh SECONDS [TARGET...]
set -u
cd "$(dirname "$0")/../.." || exit 1
seconds=${1:-10}
[ $# -gt 0 ] && shift
: "${CLANG:=clang}" "${JOBS:=$(nproc 2>/dev/null || echo 2)}"
out=build/fuzz
mkdir -p "$out/findings" "$out/corpus"

# The library compiled by clang, so that coverage leads the search everywhere.
cat >"$out/rules.mk" <<'RULES'
include lib/rooms.mk
O := build/fuzz
SRC := $(foreach r,$(ROOMS),$(wildcard lib/$(r)/*.c)) $(wildcard test/support/*.c) \
	server/options.c server/settings.c
TARGETS := $(patsubst test/fuzz/%.c,$(O)/%,$(wildcard test/fuzz/fuzz_*.c))
SAN := -fsanitize=address,undefined -fno-sanitize-recover=all
FLAGS := -std=gnu11 -O1 -g -fno-omit-frame-pointer -fno-strict-aliasing -pthread -D_GNU_SOURCE \
	-DWKIM_COMMIT='"fuzz"' -Iinclude -Ilib -Iserver -Itest/support -I$(O)/gen -MMD -MP $(SAN)
all: $(TARGETS)
$(O)/obj/%.o: %.cc
	@mkdir -p $(@D)
	@$(CLANG) -std=c++17 $(filter-out -std=gnu11,$(FLAGS)) -fno-rtti -fno-exceptions -fno-sanitize=function -c -o $@ $<
PROTOS := $(wildcard lib/*/*.proto)
GEN := $(patsubst %.proto,gen/%.pb-c,$(notdir $(PROTOS)))
vpath %.proto $(dir $(PROTOS))
$(O)/gen/%.pb-c.c $(O)/gen/%.pb-c.h: %.proto
	@mkdir -p $(@D)
	@protoc-c --proto_path=$(<D) --c_out=$(O)/gen $<
$(O)/obj/gen/%.o: $(O)/gen/%.c
	@mkdir -p $(@D)
	@$(CLANG) $(FLAGS) -fsanitize=fuzzer-no-link -c -o $@ $<
$(O)/obj/%.o: %.c | $(GEN:%=$(O)/%.h)
	@mkdir -p $(@D)
	@$(CLANG) $(FLAGS) -fsanitize=fuzzer-no-link -c -o $@ $<
$(O)/all.a: $(SRC:%.c=$(O)/obj/%.o) $(O)/obj/lib/store/rocks_heal.o $(GEN:%=$(O)/obj/%.o)
	@rm -f $@; ar qcs $@ $^
$(TARGETS): $(O)/%: $(O)/obj/test/fuzz/%.o $(O)/all.a
	@$(CLANG) -o $@ $< $(O)/all.a $(SAN) -fsanitize=fuzzer -pthread \
		-levent_core -levent_extra -levent_openssl -levent_pthreads -lrocksdb -lstdc++ -lsnappy -lsqlite3 -lcjose -ljansson -lyaml -lcurl -lnghttp2 \
		-lprotobuf-c -lwebsockets -lssl -lcrypto -lz
.SECONDARY:
-include $(shell find $(O)/obj -name '*.d' 2>/dev/null)
RULES
make -s -f "$out/rules.mk" -j"$JOBS" CLANG="$CLANG" all || { echo "0 passed, 1 failed"; exit 1; }

passed=0 failed=0
for source in test/fuzz/fuzz_*.c; do
    name=$(basename "$source" .c)
    [ $# -eq 0 ] || case " $* " in *" $name "*) ;; *) continue ;; esac
    mkdir -p "$out/corpus/$name"
    mkdir -p "$out/seeds/$name"
    python3 test/fuzz/seeds.py "$name" "$out/seeds/$name" || exit 1
    words=
    [ ! -s "$out/seeds/$name.dict" ] || words=-dict=$out/seeds/$name.dict
    # The limit of one input is time of the wall: a busy machine must not look like a hang.
    # shellcheck disable=SC2086
    if "$out/$name" -max_total_time="$seconds" -timeout=90 -rss_limit_mb=2048 -max_len=8192 \
        -artifact_prefix="$out/findings/$name-" -print_final_stats=1 $words \
        "$out/corpus/$name" "$out/seeds/$name" \
        >"$out/$name.log" 2>&1; then
        echo "ok     $name ($(sed -n 's/^stat::number_of_executed_units: *//p' "$out/$name.log") inputs)"
        passed=$((passed + 1))
    else
        echo "FAILED $name"
        grep -v '^#\|^INFO' "$out/$name.log" | head -60
        failed=$((failed + 1))
    fi
done
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
