"""The parts of wkim-from-v3. The command is ../from_v3.py."""
