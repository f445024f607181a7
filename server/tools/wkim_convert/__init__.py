"""The parts of wkim-convert. server/README says what each one does."""
