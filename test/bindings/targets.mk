.PHONY: bindings
PYTHON_SHORT := -k __main__.Asyncio. -k test_application.Calls. -k test_people.Embedded. -k test_client.Clients.
GO_SHORT := -run 'Example|Client|Group|Errors|Conversations|Stream'
CPP_SHORT := Cpp.test_features Cpp.test_bot_which_is_in_the_readme
ACROSS_BINDINGS := \
  "sh test/network.sh env PYTHONPATH=$(CURDIR)/build/python:$(CURDIR)/build/python/packages python3 test/bindings/streams.py" \
  "sh test/network.sh unshare -m env PYTHONPATH=$(CURDIR)/build/python python3 test/bindings/outages.py" \
  "sh test/network.sh env PYTHONPATH=$(CURDIR)/build/python python3 test/bindings/restarts.py" \
  "sh test/network.sh env PYTHONPATH=$(CURDIR)/build/python python3 test/bindings/operators.py" \
  "sh test/network.sh env PYTHONPATH=$(CURDIR)/build/python python3 test/bindings/saving.py"
bindings: all examples ## the Python, Go and C++ bindings (SHORT=1: the main cases of each)
	$(call install_deps,$(DEPS_TEST) $(DEPS_WEB) $(DEPS_SDK))
	@cd test/bindings/writers/go && go mod download
	@sh test/suites.sh "sh bindings/python/test/run.sh $(if $(SHORT),$(PYTHON_SHORT))" "sh bindings/go/test.sh $(if $(SHORT),$(GO_SHORT))" \
	  "$(if $(filter default,$(origin CXX)),CXX=test/bindings/cxx.sh) sh test/network.sh python3 bindings/cpp/test/run.py $(if $(SHORT),$(CPP_SHORT))" \
	  $(if $(SHORT),,$(ACROSS_BINDINGS))

.PHONY: bot-restarts
bot-restarts: lib server ## a bot in each language answers every question through 20 rolling restarts (ONLY=Restarts.test_go)
	$(call install_deps,$(DEPS_TEST) $(DEPS_SDK))
	@sh bindings/python/stage.sh $(B)
	@WKIM_RESTARTS=20 PYTHONPATH=$(abspath $(B))/python sh test/suites.sh \
	  "sh test/network.sh python3 test/bindings/restarts.py $(ONLY)"

LLAMA_TOOLS ?= build/llama
BOT_MODEL := build/bot-model

.PHONY: bot-model
bot-model: lib server ## examples/ai-bot talks to a real model in llama.cpp (downloads about 1 GB)
	$(call install_deps,$(DEPS_TEST) $(DEPS_WEB) python3-venv)
	@[ -x $(LLAMA_TOOLS)/bin/llama-server ] || { \
	  command -v micromamba >/dev/null || { echo "install micromamba, or put llama-server in $(LLAMA_TOOLS)/bin"; exit 1; }; \
	  micromamba create -y -q -p $(abspath $(LLAMA_TOOLS)) -c conda-forge 'llama.cpp=*=cpu*'; }
	@[ -x $(BOT_MODEL)/bin/pip ] || python3 -m venv $(BOT_MODEL)
	@$(BOT_MODEL)/bin/pip install --quiet --disable-pip-version-check -r test/bindings/model/requirements.txt
	@[ -f $(BOT_MODEL)/model.gguf ] || { $(BOT_MODEL)/bin/python test/bindings/model/convert.py $(BOT_MODEL)/new.gguf && \
	  mv $(BOT_MODEL)/new.gguf $(BOT_MODEL)/model.gguf; }
	@sh bindings/python/stage.sh $(B)
	@PYTHONPATH=$(abspath $(B))/python sh test/suites.sh \
	  "sh test/network.sh $(BOT_MODEL)/bin/python test/bindings/model/test_model.py $(LLAMA_TOOLS)/bin/llama-server $(BOT_MODEL)/model.gguf"

.PHONY: installed
DEPS_HOSTS := libev-dev libasio-dev
installed: all web ## programs outside the checkout use each library, also beside libev, Asio and their own SQLite
	$(call install_deps,python3 cmake iproute2 $(DEPS_HOSTS) $(DEPS_SDK))
	@cd test/bindings/consumer/go && go mod download
	@sh bindings/python/stage.sh $(B) $(abspath $(B))/installed/wkim
	@PYTHONPATH=$(abspath $(B))/installed sh test/suites.sh \
	  $(foreach t,install plain_node admission,"sh test/network.sh python3 test/bindings/$(t).py")
