// Package mistakes has only a test, which records in testdata/endings.txt how commands end after
// ordinary mistakes. It runs them against real servers.
//
// The test is below package cli because only there can hold get another folder than /proc. With
// the real one, it would kill the other processes of the machine.
package mistakes
