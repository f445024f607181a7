module chat

go 1.27

require (
	golang.org/x/crypto v0.62.0
	wkim v0.0.0
)

replace wkim => ../../bindings/go
