//go:build cgo && unix

package main

import (
	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/cluster/server"
	_ "github.com/keysteward/keysteward/node/timerslack" // It acts before the runtime starts.
)

func addServerCommands(root *cobra.Command, version string) { server.AddCommands(root, version) }
