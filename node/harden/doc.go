// Package harden protects the memory of a process. It keeps that memory out of core dumps, hides it
// from other processes of the same user, and keeps secrets out of swap space.
package harden
