package server

import (
	"log/slog"

	"github.com/keysteward/keysteward/node/outside"
)

const headersHelp = ", one \"Name: value\" per line; with several hosts, put a line [HOST] above the headers of each"

// openServices reads the files with HTTP headers for the execution clients and the beacon nodes.
func (o *options) openServices(log *slog.Logger) (err error) {
	o.beaconNodes, err = o.openBeaconNodes(log)
	if err != nil || len(o.deposits.rpc) == 0 {
		return err
	}
	headers, err := outside.OpenHeaders("--execution-rpc-headers-file", o.deposits.headersFile, o.deposits.rpc, log)
	o.deposits.clients = &outside.Services{Headers: headers}
	return err
}

func (o *options) openBeaconNodes(log *slog.Logger) (*outside.Services, error) {
	headers, err := outside.OpenHeaders("--beacon-api-headers-file", o.beaconHeadersFile, o.beaconAPI.urls(), log)
	return &outside.Services{Headers: headers}, err
}
