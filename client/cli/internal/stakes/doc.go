// Package stakes has the commands that change a validator's stake: exits, top-ups, withdrawals,
// consolidations and the switch to compounding credentials.
package stakes
