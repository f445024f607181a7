module chat

go 1.19

require (
	golang.org/x/crypto v0.24.0
	wkim v0.0.0
)

replace wkim => ../../bindings/go
