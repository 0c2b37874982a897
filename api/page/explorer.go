package page

// explorers maps a network's name to its block explorers.
var explorers = map[string]struct{ beacon, execution string }{
	"mainnet": {"https://beaconcha.in", "https://etherscan.io"},
	"hoodi":   {"https://hoodi.beaconcha.in", "https://hoodi.etherscan.io"},
	"holesky": {"https://holesky.beaconcha.in", "https://holesky.etherscan.io"},
	"sepolia": {"https://sepolia.beaconcha.in", "https://sepolia.etherscan.io"},
}

// Explorer returns the URL of a validator, transaction or address in a block explorer. It returns
// "" for a custom network.
func (v *viewRequest) Explorer(kind, value string) string {
	explorer, known := explorers[v.Network]
	switch {
	case !known || value == "":
		return ""
	case kind == "validator":
		return explorer.beacon + "/validator/" + value
	}
	return explorer.execution + "/" + kind + "/" + value
}
