module github.com/keysteward/keysteward/scripts/tools/dirk-client

go 1.26.8

tool github.com/keysteward/keysteward/scripts/tools/dirk-client

require (
	github.com/wealdtech/eth2-signer-api v1.7.2
	google.golang.org/grpc v1.66.2
)

require (
	golang.org/x/net v0.26.0 // indirect
	golang.org/x/sys v0.21.0 // indirect
	golang.org/x/text v0.16.0 // indirect
	google.golang.org/genproto/googleapis/api v0.0.0-20240604185151-ef581f913117 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20240604185151-ef581f913117 // indirect
	google.golang.org/protobuf v1.34.1 // indirect
)
