module caller

go 1.27

require wkim v0.0.0

replace wkim => ../../../../bindings/go
