//go:build !cgo || !unix

package main

import (
	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli"
)

func addServerCommands(root *cobra.Command, _ string) { cli.RefuseServerCommands(root) }
