COMPAT_TESTS := test_rolling test_floor_builds test_given_up test_programs test_data test_bindings test_consumers \
  test_names test_full_folder test_adapter test_conversion test_examples test_owner file_model.InFolder

# These need only the two servers.  If ONLY names no others, nothing else is installed or built.
SERVER_TESTS := test_rolling test_floor_builds test_given_up test_data test_names test_examples test_owner
NEEDS_ALL := $(LONG)$(filter-out $(SERVER_TESTS) $(SERVER_TESTS:=.%),$(or $(ONLY),all))

.PHONY: file-systems compat compat-planted compat-builds compat-servers
compat-servers: deps
	$(call install_deps,$(DEPS_TEST) git iproute2 ccache xz-utils)
	@$(MAKE) -j$(JOBS) --no-print-directory server
	@JOBS=$(JOBS) python3 test/compat/releases.py server

compat-builds: compat-servers
ifneq ($(NEEDS_ALL),)
	$(call install_deps,$(DEPS_WEB) $(DEPS_SDK) clang-22 postgresql python3-venv btrfs-progs e2fsprogs xfsprogs \
	  $(DEPS_GUIDES) nginx caddy prometheus prometheus-alertmanager curl jq)
	@$(MAKE) -j$(JOBS) --no-print-directory all mirror $(B)/test/fault/shim.so
	@JOBS=$(JOBS) LONG=$(LONG) python3 test/compat/releases.py
	@python3 test/compat/test_bindings.py
	@cd test/compat/goapi && go build -buildvcs=false -o ../../../build/compat/goapi
endif

compat: compat-builds $(if $(NEEDS_ALL),app-packages) ## data, programs and clusters of the previous release work with this build (ONLY=test_rolling.UnderLoad, LONG=1)
	$(if $(NEEDS_ALL),@$(MAKE) --no-print-directory install-lib DESTDIR=$(abspath $(B))/stage PREFIX=/usr >/dev/null)
	@SUITE_JOBS=$(or $(SUITE_JOBS),2) sh test/suites.sh --parallel \
	  $(if $(LONG),$(if $(ONLY),,"sh test/network.sh python3 test/guides/manual.py $(B) test/compat/setup.md")) \
	  $(foreach t,$(or $(ONLY),$(COMPAT_TESTS)),"sh test/network.sh python3 test/compat/compat.py $(t)")

compat-planted: compat-builds ## make compat finds a changed peer frame, stored row, signature and field
	@sh test/suites.sh "sh test/network.sh python3 test/compat/compat.py planted"

RECORDED := $(patsubst test/compat/recorded/%.tar.xz,%,$(wildcard test/compat/recorded/[0-9]*.tar.xz))
.PHONY: old-data record-data
old-data: all mirror $(B)/test/fault/shim.so ## the recorded data of every release opens whole; needs no old build (root; RELEASES=0.4.0)
	$(call install_deps,$(DEPS_TEST) postgresql xz-utils)
	@SUITE_JOBS=$(or $(SUITE_JOBS),3) sh test/suites.sh --parallel $(foreach r,$(or $(RELEASES),$(RECORDED)),\
	  "env RELEASES=$(r) sh test/network.sh python3 test/compat/compat.py test_recorded") \
	  $(if $(RELEASES),,$(foreach t,test_floor.FromLevel1 test_floor.FromLevel7 test_old_streams,\
	  "sh test/network.sh python3 test/compat/compat.py $(t)"))

record-data: deps ## record the data of the previous release in test/compat/recorded (root)
	$(call install_deps,$(DEPS_TEST) git iproute2 ccache postgresql xz-utils)
	@PYTHONPATH=test/compat JOBS=$(JOBS) python3 -c 'import releases; releases.PREVIOUS.build("server", "mirror")'
	@sh test/network.sh unshare -u sh -c 'hostname recorder && exec python3 test/compat/record.py'

.PHONY: file-model
file-model: compat-builds s3-tools ## long random runs of attachments on three nodes, in a folder and on SeaweedFS (WKIM_TEST_SEED=7)
	@sh test/suites.sh $(foreach t,InFolder InSeaweed InSeaweedWithVersions,\
	  "env WKIM_TEST_SEED=$(or $(WKIM_TEST_SEED),fresh) WKIM_TEST_ROUNDS=12 sh test/network.sh python3 test/compat/compat.py file_model.$(t)")

FILE_SYSTEMS ?= ext4 xfs btrfs ext3
file-systems: compat-builds $(B)/test/perf/data_rows ## full disks, ageing and the conversion of tables on loop devices (root; FILE_SYSTEMS)
	@sh test/suites.sh "env WKIM_TEST_ROUNDS=40 sh test/network.sh python3 test/compat/compat.py test_conversion" \
	  $(foreach fs,$(FILE_SYSTEMS),"env WKIM_TEST_FS=$(fs) python3 test/fault/fault.py --short test_full_disk test_space" \
	  "env WKIM_TEST_FS=$(fs) sh test/network.sh python3 test/ageing/ageing.py --weeks 15")
