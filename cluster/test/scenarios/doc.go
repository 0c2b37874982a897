// Package scenarios tests whole clusters of real processes, as operators and pods use them. Package
// local starts the clusters. Most scenarios are long or need other programs, and have the build tag
// integration.
package scenarios
