// Package describe fetches and prints the health, duties and events of a pool, pod or key. A
// failure of these requests does not fail the command.
package describe
