package wire

// MaxAccountSeeds is the maximum number of validators in one request for account seeds.
const MaxAccountSeeds = 256

// AccountSeedsInfo is the HPKE info for the account seeds that a builder gets.
func AccountSeedsInfo(clusterID string) []byte {
	return lengthPrefixed("keysteward/v1/account-seeds", clusterID)
}
