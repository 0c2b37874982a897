// Package harden keeps a process's memory out of core dumps and away from other processes
// of the same user, and its secrets out of swap space.
package harden
