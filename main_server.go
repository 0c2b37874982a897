//go:build cgo && unix

package main

import (
	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/cluster/server"
)

func addServerCommands(root *cobra.Command, version string) { server.AddCommands(root, version) }
