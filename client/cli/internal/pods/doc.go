// Package pods has the commands that show pods and their keys, and the one that clears their lost
// keys.
package pods
