export KUBERNETES_TOOLS ?= build/kubernetes

.PHONY: kubernetes-tools
kubernetes-tools:
	$(call install_deps,python3 openssl iproute2 etcd-server)
	@[ -x $(KUBERNETES_TOOLS)/bin/kube-apiserver ] || { \
	  command -v micromamba >/dev/null || { echo "install micromamba, or put kube-apiserver, helm and docker-compose in $(KUBERNETES_TOOLS)/bin"; exit 1; }; \
	  micromamba create -y -q -p $(abspath $(KUBERNETES_TOOLS)) -c conda-forge kubernetes-server kubernetes-helm docker-compose; }
