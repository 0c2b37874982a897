package pq

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// requestsFileMode lets others read the file, whose content is about to be public.
const requestsFileMode = 0o644

// ownerAddress is checked because an address becomes part of a file name.
var ownerAddress = regexp.MustCompile(`^0x[0-9a-fA-F]{40}$`)

// requestsFile is one file that the command writes.
type requestsFile struct {
	Name string `json:"name"`
	// Owner is empty in the file with the requests of several owners.
	Owner  string `json:"owner,omitempty"`
	SHA256 string `json:"sha256"`

	requests []wire.PQRequestResult
}

func (f requestsFile) describe() string {
	if f.Owner == "" {
		return fmt.Sprintf("%s: %s of several owners; no single wallet can send it",
			f.Name, describeRequests(f.requests))
	}
	return fmt.Sprintf("%s: %s, to be sent from %s", f.Name, describeRequests(f.requests), f.Owner)
}

// filesFor returns the file of --out, which has all requests. Staker Console takes only those of
// the connected wallet, so several owners each get a file too.
func (r *registerRun) filesFor(requests []wire.PQRequestResult) ([]requestsFile, error) {
	// Keys come before consolidations. The order is the same however the plan was split into calls.
	inPlan := make(map[string]int, len(r.plan.Entries))
	for i, e := range r.plan.Entries {
		inPlan[e.Pubkey.String()] = i
	}
	slices.SortFunc(requests, func(a, b wire.PQRequestResult) int {
		return cmp.Or(len(a.Target)-len(b.Target), inPlan[a.Pubkey]-inPlan[b.Pubkey])
	})
	files := []requestsFile{{Name: r.out, requests: requests}}
	positions := make(map[string]int)
	extension := filepath.Ext(r.out)
	for _, q := range requests {
		if !ownerAddress.MatchString(q.Owner) {
			return nil, fmt.Errorf("%w: the request of key %s has no owner", client.ErrAnswer, q.Pubkey)
		}
		if positions[q.Owner] == 0 {
			positions[q.Owner] = len(files)
			name := strings.TrimSuffix(r.out, extension) + "-" + strings.ToLower(q.Owner) + extension
			files = append(files, requestsFile{Name: name, Owner: q.Owner})
		}
		own := &files[positions[q.Owner]]
		own.requests = append(own.requests, q)
	}
	if len(positions) == 1 {
		files[0].Owner = files[1].Owner
		return files[:1], nil
	}
	return files, nil
}

// checkFileNames fails before the cluster records requests whose files could not be written.
func (r *registerRun) checkFileNames(requests []wire.PQRequestResult) error {
	probe, err := os.CreateTemp(filepath.Dir(r.out), ".keysteward-*")
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", r.out, errors.Unwrap(err))
	}
	err = errors.Join(probe.Close(), os.Remove(probe.Name()))
	if err != nil {
		return err
	}
	files, err := r.filesFor(requests)
	if err != nil {
		return err
	}
	isSame := func(old pqfile.Request, q wire.PQRequestResult) bool {
		return old.Pubkey.String() == q.Pubkey && targetOf(old) == q.Target
	}
	for _, file := range files {
		old, err := pqfile.ReadRequests(file.Name)
		if !errors.Is(err, fs.ErrNotExist) && (err != nil || !slices.EqualFunc(old.Entries, file.requests, isSame)) {
			return errOtherContent(file.Name)
		}
	}
	return nil
}

func targetOf(request pqfile.Request) string {
	if request.Target == nil {
		return ""
	}
	return request.Target.String()
}

func errOtherContent(name string) error {
	return fmt.Errorf("%s exists, and does not have the requests that are needed now: remove it, or give another --out",
		name)
}

// writeFiles also takes the calldata out of the report.
func (r *registerRun) writeFiles() error {
	issued := r.with(wire.PQOutcomeIssued)
	if len(issued) == 0 {
		return nil
	}
	files, err := r.filesFor(issued)
	if err != nil {
		return err
	}
	for i, file := range files {
		content, err := r.encodeRequests(file.requests)
		if err == nil {
			err = createOrKeep(file.Name, content)
		}
		if err != nil {
			return err
		}
		sum := sha256.Sum256(content)
		files[i].SHA256 = hex.EncodeToString(sum[:])
	}
	r.report.Files = files
	for i := range r.report.Requests {
		r.report.Requests[i].Calldata = ""
	}
	return nil
}

// encodeRequests checks that each request does what the plan says, because its owner's wallet
// cannot.
func (r *registerRun) encodeRequests(list []wire.PQRequestResult) ([]byte, error) {
	planned := make(map[validator.PublicKey]pqfile.Entry, len(r.plan.Entries))
	for _, e := range r.plan.Entries {
		planned[e.Pubkey] = e
	}
	file := pqfile.Requests{ChainID: r.plan.ChainID, Network: networkOfChain(r.plan.ChainID)}
	for _, q := range list {
		calldata, notHex := hex.DecodeString(strings.TrimPrefix(q.Calldata, "0x"))
		request, err := pqfile.ParseRequest(calldata)
		entry, isPlanned := planned[request.Pubkey]
		isAsPlanned := isPlanned && request.Pubkey.String() == q.Pubkey &&
			uint32(request.SweepThreshold) == entry.SweepThreshold &&
			targetOf(request) == targetOf(pqfile.Request{Target: entry.Target})
		if notHex != nil || err != nil || !isAsPlanned {
			return nil, fmt.Errorf("%w: the request of key %s differs from the plan", client.ErrAnswer, q.Pubkey)
		}
		request.PrunedLeaves = uint64(max(0, q.PrunedLeaves))
		file.Entries = append(file.Entries, request)
	}
	return file.Encode()
}

func networkOfChain(chainID uint64) string {
	for _, name := range validator.NetworkNames() {
		network, err := validator.NetworkByName(name)
		if err == nil && network.ChainID == chainID {
			return name
		}
	}
	return "custom"
}

// createOrKeep replaces no file, but accepts the one that an earlier run has written.
func createOrKeep(name string, content []byte) error {
	err := kit.CreateFile(name, content, requestsFileMode)
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	old, err := os.ReadFile(name)
	if err == nil && !bytes.Equal(old, content) {
		return errOtherContent(name)
	}
	return err
}
