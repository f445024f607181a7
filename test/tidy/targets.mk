.PHONY: tidy
tidy: ## layers, sizes, banned calls, the feature table
	@python3 test/tidy/tidy.py

.PHONY: layers
layers: $(filter $(B)/lib/%,$(LIB_OBJ)) ## the library's objects use symbols of lower layers only
	@python3 test/tidy/layers.py $^
