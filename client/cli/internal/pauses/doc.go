// Package pauses has the commands that pause and resume signing.
package pauses
