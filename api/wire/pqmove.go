package wire

// MaxImportedPQKeys is the maximum number of keys in a [PQImport].
const MaxImportedPQKeys = 100

// SeedImportInfo is the HPKE info for the account seeds of imported post-quantum keys.
func SeedImportInfo(clusterID string) []byte {
	return lengthPrefixed("keysteward/v1/import-account-seeds", clusterID)
}

// SeedExportInfo is the HPKE info for the account seeds of exported post-quantum keys.
func SeedExportInfo(clusterID, exportID string) []byte {
	return lengthPrefixed("keysteward/v1/export-account-seeds", clusterID, exportID)
}

// SeedAllocationInfo returns the HPKE info of the account seeds that a pod gets.
func SeedAllocationInfo(clusterID, namespace, pod, podUID string) []byte {
	return lengthPrefixed("keysteward/v1/allocation-account-seeds", clusterID, namespace, pod, podUID)
}
