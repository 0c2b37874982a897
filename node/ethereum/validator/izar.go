package validator

// IzarWarning says why a deposit or top-up is risky on a network that approaches the Izar fork.
const IzarWarning = "the coming Izar fork ends BLS validators: a deposit or top-up that is still queued then is " +
	"at best refunded, weeks later, and a new validator is exited unless it has registered a post-quantum key"

// IsMainnet reports whether deposits for the network are valid on mainnet. It compares fork
// versions and not names, because only the fork version ties a deposit to a network.
func (n Network) IsMainnet() bool {
	mainnet, err := NetworkByName("mainnet")
	return err == nil && n.ForkVersion == mainnet.ForkVersion
}
