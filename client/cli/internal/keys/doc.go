// Package keys has the commands for validator keys: pods, deposits, stakes, import and export.
package keys
