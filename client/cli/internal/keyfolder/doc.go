// Package keyfolder claims a folder for a pod or an export, and writes keystores into it.
package keyfolder
