package page

// explorers are by network.
var explorers = map[string]struct{ beacon, execution string }{
	"mainnet": {"https://beaconcha.in", "https://etherscan.io"},
	"hoodi":   {"https://hoodi.beaconcha.in", "https://hoodi.etherscan.io"},
	"holesky": {"https://holesky.beaconcha.in", "https://holesky.etherscan.io"},
	"sepolia": {"https://sepolia.beaconcha.in", "https://sepolia.etherscan.io"},
}

// Explorer links to a validator, tx or address; it is empty for a custom network.
func (v *visit) Explorer(kind, value string) string {
	sites, known := explorers[v.Network]
	switch {
	case !known || value == "":
		return ""
	case kind == "validator":
		return sites.beacon + "/validator/" + value
	}
	return sites.execution + "/" + kind + "/" + value
}
