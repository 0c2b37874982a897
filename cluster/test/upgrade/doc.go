// Package upgrade tests the upgrade from each released version:
//
//   - a rolling upgrade of real processes under load;
//   - data folders, a snapshot and a backup that it wrote (testdata);
//   - released interfaces still exist (package interfaces).
//
// The list of releases is in cluster_test.go. It only grows.
package upgrade
