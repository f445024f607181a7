module wkim.test/gosdk

go 1.27

require (
	github.com/WuKongIM/WuKongIMGoProto v1.0.0
	github.com/WuKongIM/WuKongIMGoSDK v1.0.0
)

require (
	github.com/google/uuid v1.6.0 // indirect
	github.com/pkg/errors v0.9.1 // indirect
	go.uber.org/atomic v1.12.0 // indirect
	golang.org/x/crypto v0.62.0 // indirect
)
