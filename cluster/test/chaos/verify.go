package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/client/verify"
	"github.com/keysteward/keysteward/cluster/test/chaos/ledger"
)

// verifyTime limits each verify command, which waits for a leader.
const verifyTime = time.Minute

// verify runs `keysteward deposits verify` and `keysteward audit verify`. Nothing may be pending.
func (s *testCluster) verify(ctx context.Context) []string {
	return append(s.verifyDeposits(ctx), s.verifyAudit(ctx)...)
}

func (s *testCluster) verifyAudit(ctx context.Context) []string {
	_, err := s.runCheck(ctx, "audit", "verify")
	return s.referee.blame(err)
}

func (s *testCluster) verifyDeposits(ctx context.Context) []string {
	truth, err := s.ledger.Read(ctx)
	if err != nil {
		return s.referee.blame(err)
	}
	chain := ledger.ChainOf(s.Nodes)
	out, failure := s.runCheck(ctx, "deposits", "verify", "--execution-rpc", chain.RPC,
		"--deposit-contract", chain.DepositContract,
		"--fork-version", chain.ForkVersion, "--settle", "0s", "--output", "json")
	var report verify.Report
	if err := json.NewDecoder(bytes.NewReader(out)).Decode(&report); err != nil {
		return s.referee.blame(cmp.Or(failure, err))
	}
	if failure != nil && len(report.Differences) == 0 {
		return s.referee.blame(failure)
	}
	return limitViolations(misreported(report.Differences, truth.LostByOtherPayer()))
}

// misreported compares the differences that `deposits verify` reports with those that the test has
// caused. The external payer (poolOwners) makes invalid deposits on purpose, and a run can end
// before the valid deposit for such a key follows. The command must report exactly those keys.
func misreported(differences []verify.Difference, lost []string) (found []string) {
	reported := map[string]bool{}
	for _, d := range differences {
		if d.Kind == verify.InvalidSignature && slices.Contains(lost, d.Pubkey) {
			reported[d.Pubkey] = true
			continue
		}
		found = append(found, fmt.Sprintf("deposits verify: %+v", d))
	}
	for _, pubkey := range lost {
		if !reported[pubkey] {
			found = append(found, "deposits verify overlooks that no deposit is valid for "+pubkey)
		}
	}
	return found
}

// runCheck returns the standard output of a command, even if it fails.
func (s *testCluster) runCheck(ctx context.Context, group string, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, verifyTime)
	defer cancel()
	var out, log bytes.Buffer
	err := s.Nodes.Execute(ctx, s.Nodes.ClientArgs(s.Nodes.AdminToken(), group, args...), &out, &log)
	if err != nil {
		err = fmt.Errorf("%s %s: %w: %s%s", group, args[0], cmp.Or(ctx.Err(), err), &out, bytes.TrimSpace(log.Bytes()))
	}
	return out.Bytes(), err
}
