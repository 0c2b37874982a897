package fsm

import (
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// interchangeCase has the format of github.com/eth-clients/slashing-protection-interchange-tests.
type interchangeCase struct {
	Root  string `json:"genesis_validators_root"`
	Steps []struct {
		Accepted bool `json:"should_succeed"`
		// Slashable allows a minimal implementation to reject the file.
		Slashable   bool `json:"contains_slashable_data"`
		Interchange struct {
			Metadata struct {
				Root string `json:"genesis_validators_root"`
			} `json:"metadata"`
			Data []struct {
				Pubkey       rootText           `json:"pubkey"`
				Blocks       []askedBlock       `json:"signed_blocks"`
				Attestations []askedAttestation `json:"signed_attestations"`
			} `json:"data"`
		} `json:"interchange"`
		Blocks       []askedBlock       `json:"blocks"`
		Attestations []askedAttestation `json:"attestations"`
	} `json:"steps"`
}

type asked struct {
	Pubkey   rootText `json:"pubkey"`
	Root     rootText `json:"signing_root"`
	Minimal  bool     `json:"should_succeed"`
	Complete bool     `json:"should_succeed_complete"`
}

type askedBlock struct {
	asked
	Slot uint64 `json:"slot,string"`
}

type askedAttestation struct {
	asked
	Source uint64 `json:"source_epoch,string"`
	Target uint64 `json:"target_epoch,string"`
}

// rootText is "0x…".
type rootText []byte

func (r *rootText) UnmarshalText(text []byte) (err error) {
	*r, err = hex.DecodeString(strings.TrimPrefix(string(text), "0x"))
	return err
}

func (b askedBlock) signed() *fsmpb.SignedBlock {
	return &fsmpb.SignedBlock{Slot: b.Slot, SigningRoot: b.Root}
}

func (a askedAttestation) signed() *fsmpb.SignedAttestation {
	return &fsmpb.SignedAttestation{Source: a.Source, Target: a.Target, SigningRoot: a.Root}
}

// TestInterchangeCasesOfSlashingProtection applies the slashing rules to the cases in testdata, and
// to those in the folder that INTERCHANGE_CASES names. An imported history is taken as complete
// here.
func TestInterchangeCasesOfSlashingProtection(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/interchange/*.json")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	if dir := os.Getenv("INTERCHANGE_CASES"); dir != "" {
		more, err := filepath.Glob(filepath.Join(dir, "*.json"))
		require.NoError(t, err)
		require.NotEmpty(t, more, "no *.json in %s", dir)
		files = append(files, more...)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".json"), func(t *testing.T) {
			t.Parallel()
			data, err := os.ReadFile(file)
			require.NoError(t, err)
			var c interchangeCase
			require.NoError(t, json.Unmarshal(data, &c))
			require.NotEmpty(t, c.Steps)
			c.run(t)
		})
	}
}

func (c interchangeCase) run(t *testing.T) {
	t.Helper()
	known := histories{}
	for i, s := range c.Steps {
		accepted := s.Interchange.Metadata.Root == c.Root
		if !s.Slashable {
			require.Equal(t, s.Accepted, accepted, "import %d", i)
		}
		if accepted {
			for _, d := range s.Interchange.Data {
				for _, b := range d.Blocks {
					known.merge(d.Pubkey, &fsmpb.SigningHistory{Block: b.signed()})
				}
				for _, a := range d.Attestations {
					known.merge(d.Pubkey, &fsmpb.SigningHistory{Attestation: a.signed()})
				}
			}
		}
		for _, b := range s.Blocks {
			next, refusal := decideBlock(known.of(b.Pubkey), b.signed())
			b.requireAnswer(t, next, refusal)
			known.store(b.Pubkey, next)
		}
		for _, a := range s.Attestations {
			next, refusal := decideAttestation(known.of(a.Pubkey), a.signed())
			a.requireAnswer(t, next, refusal)
			known.store(a.Pubkey, next)
		}
	}
}

// requireAnswer checks a decision. Only a repeat, which leaves the history as it is, can be allowed
// though a minimal implementation refuses it.
func (a asked) requireAnswer(t *testing.T, next *fsmpb.SigningHistory, refusal *Refusal) {
	t.Helper()
	switch {
	case refusal == nil && next == nil:
		require.True(t, a.Complete, "repeat allowed: %+v", a)
	default:
		require.Equal(t, a.Minimal, refusal == nil, "%+v: %v", a, refusal)
	}
}

// histories are by public key.
type histories map[string]*fsmpb.SigningHistory

func (l histories) of(pubkey []byte) *fsmpb.SigningHistory {
	if h := l[string(pubkey)]; h != nil {
		return h
	}
	return &fsmpb.SigningHistory{Pubkey: pubkey}
}

func (l histories) merge(pubkey []byte, h *fsmpb.SigningHistory) {
	l.store(pubkey, mergeHistory(l.of(pubkey), h))
}

func (l histories) store(pubkey []byte, next *fsmpb.SigningHistory) {
	if next != nil {
		l[string(pubkey)] = next
	}
}
