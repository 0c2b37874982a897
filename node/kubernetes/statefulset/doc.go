// Package statefulset watches the StatefulSet that runs the members of the Keysteward cluster, and
// reports how many replicas it should have.
package statefulset
