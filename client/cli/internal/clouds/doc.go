// Package clouds has the commands for logical clouds and their kubeconfigs.
package clouds
