package local

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/keysteward/keysteward/cluster/duties"
)

// ClusterFileName is the file in the launcher's folder that describes the cluster for scripts. It
// exists once the cluster can allocate keys, and is updated when nodes restart.
const ClusterFileName = "cluster.json"

// ClusterFile is the content of cluster.json. It contains the paths of secret files, but no
// secrets.
type ClusterFile struct {
	Nodes []ClusterNode `json:"nodes"`
	Chain ClusterChain  `json:"chain"`
	// Beacon has the parameters of the simulated beacon chain on which the example validators
	// perform their duties. There is no real beacon node.
	Beacon duties.Chain `json:"beacon"`
	// AdminTokenFile contains an access token with the role admin.
	AdminTokenFile string `json:"adminTokenFile"`
	// MnemonicFile contains the mnemonic of the cluster's seed.
	MnemonicFile string `json:"mnemonicFile"`
	// CAFile contains the CA of the nodes' APIs. The field is empty without TLS.
	CAFile string `json:"caFile,omitempty"`
}

// ClusterNode has the addresses of a running node.
type ClusterNode struct {
	// ID is the node's ID in GET /v1/cluster.
	ID string `json:"id"`
	// API is the URL of the node's API.
	API string `json:"api"`
	// Raft is the host:port at which other members reach the node.
	Raft string `json:"raft"`
	// Signer is the URL of the remote signer.
	Signer string `json:"signer"`
	// PID is the process ID of the node's latest process.
	PID int `json:"pid"`
}

// ClusterChain is the development chain.
type ClusterChain struct {
	// RPC is the URL of the chain's JSON-RPC endpoint.
	RPC     string `json:"rpc"`
	ChainID uint64 `json:"chainId"`
	// DepositContract, ForkVersion (4 bytes) and FundedAddress are hexadecimal, with the prefix 0x.
	DepositContract string `json:"depositContract"`
	ForkVersion     string `json:"forkVersion"`
	FundedAddress   string `json:"fundedAddress"`
	// BeaconAPI is the URL of the simulated beacon node, and PQContract is the address of the
	// contract that registers post-quantum keys. Both are empty without --heze.
	BeaconAPI  string `json:"beaconApi,omitempty"`
	PQContract string `json:"pqContract,omitempty"`
}

// ReadClusterFile reads cluster.json from a launcher's folder.
func ReadClusterFile(dir string) (ClusterFile, error) {
	var c ClusterFile
	raw, err := os.ReadFile(filepath.Join(dir, ClusterFileName))
	if err != nil {
		return c, fmt.Errorf("read the cluster's description: %w", err)
	}
	if err := json.Unmarshal(raw, &c); err != nil {
		return c, fmt.Errorf("read %s: %w", ClusterFileName, err)
	}
	return c, nil
}

// write replaces the file atomically.
func (c ClusterFile) write(dir string) error {
	raw, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %s: %w", ClusterFileName, err)
	}
	return writeFile(filepath.Join(dir, ClusterFileName), append(raw, '\n'))
}

// TLSConfig returns a configuration that trusts the CA of the nodes, or nil for plain HTTP.
func (c ClusterFile) TLSConfig() (*tls.Config, error) {
	if c.CAFile == "" {
		return nil, nil
	}
	pem, err := os.ReadFile(c.CAFile)
	if err != nil {
		return nil, fmt.Errorf("CA of the nodes: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("CA of the nodes: %s has no certificate", c.CAFile)
	}
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, nil
}
