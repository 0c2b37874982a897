// Package deposits has the commands that list, verify and resume deposits, and those that create
// or register deposit data. It also assembles the group "deposits".
package deposits
