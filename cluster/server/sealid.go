package server

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli"
)

func newSealIDCommand() *cobra.Command {
	var descriptions []string
	var clusterID string
	cmd := &cobra.Command{
		Use:   "seal-id --seal KIND:WHERE",
		Short: "Print key-encryption key IDs",
		Long: `Print the IDs of this machine's key-encryption keys, one per line.

The ID of a TPM is the SHA-256 of its key's public area, which is the TPM's own name
for the key. Before you run "keysteward seal add", which wraps the cluster's root key
for this TPM, compare this ID with the output of "keysteward seal status".

The ID of a passphrase differs between clusters, so it needs --cluster-id: see
"keysteward cluster status".`,
		Example: "  keysteward server seal-id --seal tpm:/dev/tpmrm0",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(descriptions) == 0 {
				return cli.UsageError(errors.New("--seal is required"))
			}
			keks, err := parseKEKs(descriptions)
			if err != nil {
				return cli.UsageError(err)
			}
			var ids []string
			var failures []error
			for i, kek := range keks {
				if strings.HasPrefix(descriptions[i], "passphrase:") && clusterID == "" {
					failures = append(failures, cli.UsageError(errors.New("--cluster-id is required for a passphrase")))
					continue
				}
				identity, err := kek.Identify(cmd.Context(), clusterID)
				if err != nil {
					failures = append(failures, fmt.Errorf("--seal: %w", err))
					continue
				}
				ids = append(ids, identity.ID)
				cli.SetResult(cmd, ids)
				fmt.Fprintln(cmd.OutOrStdout(), identity.ID)
			}
			return errors.Join(failures...)
		},
	}
	cmd.Flags().StringSliceVar(&descriptions, "seal", nil, "key-encryption keys, as for keysteward server (required)")
	cmd.Flags().StringVar(&clusterID, "cluster-id", "", "cluster ID, required for passphrases")
	return cmd
}
