export KUBERNETES_TOOLS ?= build/kubernetes

.PHONY: kubernetes-tools
kubernetes-tools: etcd-program
	$(call install_deps,python3 openssl iproute2)
	@[ -x $(KUBERNETES_TOOLS)/bin/kube-apiserver ] || { \
	  command -v micromamba >/dev/null || { echo "install micromamba, or put kube-apiserver, helm and docker-compose in $(KUBERNETES_TOOLS)/bin"; exit 1; }; \
	  micromamba create -y -q -p $(abspath $(KUBERNETES_TOOLS)) -c conda-forge kubernetes-server kubernetes-helm docker-compose; }

export PROXY_TOOLS ?= build/proxies

# These are the versions of the images in examples/cluster.
.PHONY: proxy-tools
proxy-tools:
	@[ -x $(PROXY_TOOLS)/bin/traefik ] && [ -x $(PROXY_TOOLS)/bin/caddy ] || { \
	  command -v micromamba >/dev/null || { echo "install micromamba, or set PROXY_TOOLS to a conda environment with nginx 1.30, traefik 3.7 and caddy"; exit 1; }; \
	  micromamba create -y -q -p $(abspath $(PROXY_TOOLS)) -c conda-forge nginx=1.30 traefik=3.7 caddy; }

.PHONY: deployment chart image image-test
deployment: server web kubernetes-tools proxy-tools compat-builds ## examples/cluster with real nginx, HAProxy, Traefik, Caddy, Prometheus and Chromium (root; LONG=1, SEED)
	$(call install_deps,$(DEPS_BROWSER) caddy curl haproxy nginx libnginx-mod-stream prometheus restic wget)
	@sh test/browser/run.sh --version >/dev/null
	@sh test/suites.sh "python3 test/deploy/test_blocks.py" "python3 test/deploy/test_settings.py" \
	  "sh test/network.sh python3 test/deploy/test_compose.py" "sh test/network.sh python3 test/deploy/test_proxies.py" \
	  "sh test/network.sh python3 test/deploy/test_proxy_table.py" \
	  "sh test/network.sh python3 test/deploy/test_restore.py $(if $(LONG),,Single Restores Slips Releases)"

WAYS := $(B)/test/ways
$(WAYS)/c: test/deploy/ways/host.c $(B)/libwkim.so
	@mkdir -p $(@D)
	$(Q)$(CC) $(WARN) -Iinclude -o $@ $< -L$(B) -lwkim
$(WAYS)/cpp: test/deploy/ways/cpp/host.cpp $(wildcard bindings/cpp/*.hpp include/wkim/*.h) | $(B)/libwkim.so
	@mkdir -p $(@D)/include && ln -sfn $(CURDIR)/bindings/cpp $(@D)/include/wkim
	$(Q)$(CXX) -std=c++20 -Iinclude -I$(@D)/include -o $@ $< -L$(B) -lwkim

.PHONY: ways
ways: all web $(WAYS)/c $(WAYS)/cpp $(if $(LONG),deb kubernetes-tools $(if $(REUSE),,image)) ## no way to start lets a second machine or a foreign page in (root; LONG=1, REUSE=1)
	$(call install_deps,python3 iproute2 $(DEPS_SDK))
	@sh bindings/python/stage.sh $(B) $(abspath $(WAYS))/wkim
	@root=$(CURDIR); . bindings/go/env.sh && cd test/deploy/ways/go && go build -o $(abspath $(WAYS))/go
	@sh test/suites.sh "sh test/network.sh python3 test/deploy/test_ways.py"

chart: server kubernetes-tools ## the Helm chart against a real API server; its pods' commands form a cluster (root)
	$(call install_deps,wget)
	@sh test/suites.sh "sh test/network.sh python3 test/deploy/test_chart.py" \
	  "sh test/network.sh python3 test/deploy/test_chart_volumes.py"

image: ## build the container image with buildah, for image-test (root)
	$(call install_deps,$(DEPS_WEB) buildah netavark debootstrap python3 iproute2)
	@bash test/deploy/build_image.sh

image-test: $(if $(REUSE),,image) kubernetes-tools ## the image, and the manual's container procedures (root; REUSE=1 skips the build)
	$(call install_deps,nginx libnginx-mod-stream)
	@sh test/suites.sh "sh test/network.sh python3 test/deploy/test_image.py" \
	  "sh test/network.sh python3 test/deploy/test_procedures.py"

export S3_TOOLS ?= build/s3

.PHONY: s3-tools backup-s3
s3-tools:
	@[ -x $(S3_TOOLS)/bin/weed ] && [ -x $(S3_TOOLS)/bin/garage ] || { \
	  command -v micromamba >/dev/null || { echo "install micromamba, or put weed, garage and rclone in $(S3_TOOLS)/bin"; exit 1; }; \
	  micromamba create -y -q -p $(abspath $(S3_TOOLS)) -c conda-forge seaweedfs garage rclone; }

backup-s3: server s3-tools ## back up seven nodes under load through age and rclone to SeaweedFS, and restore them
	$(call install_deps,python3 iproute2 age time)
	@sh test/suites.sh "sh test/network.sh python3 test/deploy/test_backup_s3.py" \
	  "sh test/network.sh python3 test/deploy/test_files_s3.py"

.PHONY: backup-restic
backup-restic: server ## a second backup of five nodes adds little to a restic repository, and restores
	$(call install_deps,python3 iproute2 restic)
	@sh test/suites.sh "sh test/network.sh python3 test/deploy/test_backup_restic.py"
