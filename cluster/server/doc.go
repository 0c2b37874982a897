// Package server assembles and runs one member of a cluster. It defines the flags of `keysteward
// server`, creates the components that the flags enable, and starts and stops those components in
// the right order.
package server
