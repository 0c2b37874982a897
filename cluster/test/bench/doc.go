// Command bench measures clusters of three node processes on this machine and, in the same run,
// their baselines, such as etcd. docs/reference/performance.md has the figures.
//
// It prints a table, and writes the same figures as JSON to the file that the
// environment variable BENCH_JSON names.
package main
