.PHONY: npm app-packages app app-long app-platforms perf-client
npm: ## pack the TypeScript adapter as build/wkim-client-VERSION.tgz
	$(call install_deps,$(DEPS_WEB))
	@mkdir -p build && cd bindings/typescript && npm pack --loglevel=error --pack-destination ../../build

app-packages: build/app-packages
build/app-packages: examples/app/package-lock.json examples/react/package-lock.json $(wildcard bindings/typescript/src/*.ts bindings/typescript/src/*/*.ts)
	$(call install_deps,$(DEPS_WEB) nginx)
	@cd examples/app && npm ci --loglevel=error
	@cd examples/react && npm ci --loglevel=error
	@mkdir -p build && touch $@

APP_SHORT := adapter delivery
APP_SUITES := $(APP_SHORT) demo streams timeline reading changes crowd shown photos unread previews requests offline package socket
app: server web app-packages s3-tools ## the adapter with both SDKs; the demo through nginx, three nodes and S3 (root; SHORT=1)
	$(call install_deps,$(DEPS_BROWSER) nginx python3-botocore)
	@sh test/sdk/npm.sh
	@sh test/browser/run.sh --version >/dev/null
	@sh test/suites.sh $(foreach suite,$(if $(SHORT),$(APP_SHORT),$(APP_SUITES)),"sh test/network.sh node test/app/$(suite).mjs") \
	  $(if $(SHORT),,"sh test/network.sh /usr/bin/python3 test/app/test_signatures.py" "sh test/network.sh python3 test/perf/test_app_user.py")

app-long: server web app-packages ## the demo on a chat of 100,000 messages, more random walks of the timeline and the element, and 5,000 viewers (root)
	$(call install_deps,$(DEPS_BROWSER))
	@sh test/sdk/npm.sh
	@sh test/browser/run.sh --version >/dev/null
	@sh test/suites.sh "sh test/network.sh node test/app/reading.mjs 100000 10000" \
	  "sh test/network.sh env SEEDS=10 STEPS=150 node test/app/timeline.mjs" \
	  "sh test/network.sh env SEEDS=10 STEPS=150 node test/app/unread.mjs" \
	  "sh test/network.sh env SEEDS=20 STEPS=60 ONLY=model node test/app/offline.mjs" \
	  "sh test/network.sh node test/browser/element_walk.mjs 1 5 40" \
	  "sh test/network.sh node test/browser/demo_walk.mjs 2 5 60" \
	  "sh test/network.sh node test/app/demo.mjs folder" \
	  "sh test/network.sh env VIEWERS=5000 node test/app/crowd.mjs"

app-platforms: server app-packages s3-tools ## a uni-app H5 build in Chromium; each SDK in its other runtime (root)
	$(call install_deps,$(DEPS_BROWSER))
	@sh test/sdk/npm.sh
	@sh test/browser/run.sh --version >/dev/null
	@cd test/app/uni && npm ci --loglevel=error
	@sh test/network.sh npm --prefix test/app/uni run --silent build
	@sh test/suites.sh "sh test/network.sh node test/app/uni.mjs" "sh test/network.sh node test/app/adapter.mjs crossed" \
	  "sh test/network.sh node test/app/delivery.mjs crossed"

perf-client: server app-packages ## a history page on the client port against the API port; an app's start, and a large file, with and without the cache
	$(call install_deps,wrk python3-jwt $(DEPS_BROWSER))
	@sh test/network.sh python3 test/app/bench.py
	@sh test/network.sh node test/app/bench_answer.mjs
	@sh test/browser/run.sh --version >/dev/null
	@sh test/network.sh node test/app/bench_start.mjs
	@sh test/network.sh node test/app/bench_file.mjs
