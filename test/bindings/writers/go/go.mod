module writer

go 1.27

require (
	wkim v0.0.0
	wkim/client v0.0.0
)

require github.com/gorilla/websocket v1.5.3 // indirect

replace wkim => ../../../../bindings/go

replace wkim/client => ../../../../bindings/go/client
