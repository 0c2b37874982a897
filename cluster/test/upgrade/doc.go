// Package upgrade tests the upgrade from each released version:
//
//   - a rolling upgrade of real processes under load, or what happens instead below the lowest
//     feature level at which this version works;
//   - data folders, a snapshot and a backup that it wrote (testdata);
//   - released interfaces still exist (package interfaces).
//
// The list of releases is in cluster_test.go. It only grows.
package upgrade
