// Package keys has the commands that list, show, move, retire and erase validator keys, and those
// for their pools. It also assembles the group "keys" from the commands of other packages.
package keys
