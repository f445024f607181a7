"""The parts of wkim-setup. server/tools/README lists them."""
