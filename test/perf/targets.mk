.PHONY: manager-bench
manager-bench: server ## the first page of each manager list, with a million messages
	@sh test/network.sh python3 test/perf/manager_lists.py
