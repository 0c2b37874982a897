//go:build !linux || race

package node

func askForHugePages() {}
