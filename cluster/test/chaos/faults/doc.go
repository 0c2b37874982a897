// Package faults injects faults into a cluster of real processes and the links between them.
//
// A [Fault] is independent of others: a caller that injects several at once must not affect the
// same part of a node twice, nor let more than a minority lose its data.
//
//	Cluster.Kill, Pause, Replace      processes, and a restart with an empty disk
//	Cluster.LogFails, LogStalls       EIO, a failed fsync, ENOSPC; slow writes
//	Cluster.SlowSyncs                 slow syncs of the log, the term and the vote
//	Cluster.DiskFull                  a disk in memory (MountDisk), filled by a ballast file
//	LoopDisk.Frozen, Slow             a file system on a loop device (MountLoopDisk) whose writes
//	                                  wait
//	LoopDisk.CutPower                 the same file system loses what was not synced
//	Cluster.Starve                    a process that gets little processor time
//	Cluster.Damage                    files of a stopped node; node/datadir/DESIGN.md has
//	                                  the table
//	Cluster.ClockOff                  the wall clock
//	Cluster.CertificateExpires        the certificates of both ports of a node
//	Cluster.Isolate, Disconnect,      links between members
//	Delay, LosePackets,
//	LoseLargePackets, Refuse,
//	BlockIncoming, BlockOutgoing,
//	Firewall
//	Cluster.BlockPods, Impostor       links between pods and a node's signer
//
// Nodes must be built with the tag failpoints. Full disks and loop devices need Linux and root.
package faults
