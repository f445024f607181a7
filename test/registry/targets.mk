PROVIDERS ?= etcd zookeeper kubernetes
ETCD_DIR := $(abspath build/etcd)
export PATH := $(PATH):$(ETCD_DIR)/usr/bin

.PHONY: registry etcd-program registry-etcd registry-zookeeper registry-kubernetes
# The package is only unpacked, because installing it would start a system service.
etcd-program:
	@command -v etcd >/dev/null || { mkdir -p $(ETCD_DIR) && cd $(ETCD_DIR) && rm -f ./*.deb && \
	  { apt-get download -q etcd-server || { $$([ "$$(id -u)" = 0 ] || echo $(SUDO)) apt-get update -q && apt-get download -q etcd-server; }; } && \
	  dpkg-deb -x etcd-server_*.deb .; }

registry-etcd: etcd-program
registry-kubernetes: etcd-program kubernetes-tools
registry-zookeeper:
	$(call install_deps,libzookeeper-java libzookeeper-mt2 $(if $(shell command -v java),,default-jre-headless))

registry: deps $(PROVIDERS:%=registry-%) ## discovery through real registries (PROVIDERS="etcd zookeeper kubernetes")
	$(call install_deps,$(DEPS_TEST))
	@$(MAKE) -j$(JOBS) --no-print-directory server
	@sh test/suites.sh $(foreach p,$(PROVIDERS),"sh test/network.sh python3 test/registry/test_$(p).py -v")
