package transfer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
	"github.com/keysteward/keysteward/node/textfile"
)

const (
	// maxLeafRanges is how many ranges the cluster keeps. Further ones are joined, which only marks
	// more leaves as used.
	maxLeafRanges = 1024
	// maxRegistrationFile is enough for 25,000 registrations.
	maxRegistrationFile = 256 << 20
	// maxFailures limits how many files an error names.
	maxFailures = 20
)

var trees = []leanxmss.Tree{leanxmss.XMSS, leanxmss.VRF}

// pqKey is a decrypted post-quantum keystore, with what the other files say about its key.
type pqKey struct {
	client.MovedPQKey
	found keystore.FoundPostQuantum
	// built has the caches that a pruned key lacked. Other caches are read again, to save memory.
	built map[leanxmss.Tree]*leanxmss.Cache
}

// pqFolder has the files of post-quantum keys that a search has found.
type pqFolder struct {
	keys []*pqKey
	// histories and registrations have, for each key, the entries of all files.
	histories     map[leanxmss.PublicKey][]pqHistory
	registrations map[leanxmss.PublicKey][]pqRegistration
}

type pqHistory struct {
	signinghistory.LeafKey
	file string
	root [32]byte
}

type pqRegistration struct {
	pqfile.Request
	file    string
	chainID uint64
}

// failures collects what is wrong with each file, so that one run names all of them.
type failures []error

func (f *failures) add(file string, err error) {
	if err != nil {
		*f = append(*f, fmt.Errorf("%s: %w", file, err))
	}
}

func (f *failures) err() error {
	if more := len(*f) - maxFailures; more > 0 {
		return errors.Join(append((*f)[:maxFailures:maxFailures], fmt.Errorf("and %d more files", more))...)
	}
	return errors.Join(*f...)
}

// openPQFolder decrypts the post-quantum keystores, and gives each its history and registration. A
// key that is in several keystores counts once. The caller zeroes the folder, even after an error.
func openPQFolder(
	ctx context.Context, files *keystore.Inventory, password keystore.Password, progress func(done int),
) (*pqFolder, error) {
	p := &pqFolder{
		histories:     map[leanxmss.PublicKey][]pqHistory{},
		registrations: map[leanxmss.PublicKey][]pqRegistration{},
	}
	if len(files.PostQuantum)+len(files.LeafHistories) == 0 {
		return p, nil
	}
	if err := p.readCompanions(files); err != nil {
		return p, err
	}
	var failed failures
	for i, found := range files.PostQuantum {
		if err := ctx.Err(); err != nil {
			return p, err
		}
		failed.add(found.File, p.open(found, password))
		progress(i + 1)
	}
	return p, failed.err()
}

// readCompanions reads the histories and registration files. Any damaged file may be one of those,
// or a keystore.
func (p *pqFolder) readCompanions(files *keystore.Inventory) error {
	var failed failures
	for _, one := range files.Skipped {
		if one.Damaged {
			failed.add(one.File, errors.New(one.Reason))
		}
	}
	for _, found := range files.LeafHistories {
		failed.add(found.File, p.readHistory(found))
	}
	for _, found := range files.Registrations {
		failed.add(found.File, p.readRegistrations(found))
	}
	return failed.err()
}

func (p *pqFolder) readHistory(found keystore.History) error {
	in, err := found.Open()
	if err != nil {
		return err
	}
	defer in.Close()
	file, err := signinghistory.ReadLeafFile(in)
	if err != nil {
		return err
	}
	for _, entry := range file.Keys {
		p.histories[entry.PublicKey] = append(p.histories[entry.PublicKey],
			pqHistory{entry, found.File, file.GenesisValidatorsRoot})
	}
	return nil
}

func (p *pqFolder) readRegistrations(found keystore.History) error {
	in, err := found.Open()
	if err != nil {
		return err
	}
	defer in.Close()
	raw, err := textfile.ReadAll(in, "the file", maxRegistrationFile)
	if err != nil {
		return err
	}
	file, err := pqfile.ParseRequests(raw)
	if err != nil {
		return err
	}
	for _, entry := range file.Entries {
		p.registrations[entry.PublicKey] = append(p.registrations[entry.PublicKey],
			pqRegistration{entry, found.File, file.ChainID})
	}
	return nil
}

func (p *pqFolder) open(found keystore.FoundPostQuantum, password keystore.Password) error {
	opened, seed, err := found.Open(password)
	if err != nil {
		return errors.New(openFailure(err))
	}
	if slices.ContainsFunc(p.keys, func(other *pqKey) bool { return other.Key == opened.Key }) {
		seed.Zero()
		return nil
	}
	k := &pqKey{found: found, built: map[leanxmss.Tree]*leanxmss.Cache{}}
	k.Seed, k.ChainID, k.Key = seed, opened.ChainID, opened.Key
	p.keys = append(p.keys, k)
	if err := k.addHistories(p.histories[k.Key.PublicKey]); err != nil {
		return err
	}
	if err := k.addRegistrations(p.registrations[k.Key.PublicKey]); err != nil {
		return err
	}
	if used := k.History.Used; len(used) > maxLeafRanges {
		used[maxLeafRanges-1].Last = used[len(used)-1].Last
		k.History.Used = used[:maxLeafRanges]
	}
	return nil
}

func (k *pqKey) addHistories(list []pqHistory) error {
	if len(list) == 0 {
		return fmt.Errorf("no history (EIP-8559) has its key %s, so a leaf could sign twice: "+
			"add the key's newest signing_protection file to the folder", k.Key.PublicKey)
	}
	k.GenesisValidatorsRoot, k.History.PublicKey = list[0].root, k.Key.PublicKey
	for _, h := range list {
		if h.root != k.GenesisValidatorsRoot {
			return fmt.Errorf("its histories %s and %s are for different networks: a key must serve only one",
				list[0].file, h.file)
		}
		k.History.Merge(h.LeafKey)
	}
	return nil
}

// addRegistrations also marks the leaves of the proofs, which an outdated history would lack.
func (k *pqKey) addRegistrations(list []pqRegistration) error {
	for _, r := range list {
		switch {
		case r.chainID != k.ChainID:
			return fmt.Errorf("it is for chain %d, but %s registers its key on chain %d", k.ChainID, r.file, r.chainID)
		case r.VRFRoot != k.Key.VRFRoot:
			return fmt.Errorf("%s registers its key with another VRF root, so the validator could never propose: "+
				"run pq-registration again with this keystore, and move that file away", r.file)
		case r.Pubkey != list[0].Pubkey:
			return fmt.Errorf("its key is registered for validator %s in %s, and for %s in %s: "+
				"a key must never serve two validators", list[0].Pubkey, list[0].file, r.Pubkey, r.file)
		}
		leaf := r.Proof.Leaf()
		k.History.Merge(signinghistory.LeafKey{Used: signinghistory.Leaves{{First: leaf, Last: leaf}}})
		k.Registration = &r.Request
	}
	return nil
}

func (p *pqFolder) zero() {
	for _, k := range p.keys {
		k.Seed.Zero()
	}
}

// canBuild reports whether a missing cache is no error. The deposit CLI writes none for a pruned
// key, whose trees take seconds.
func (k *pqKey) canBuild(readErr error) bool {
	return errors.Is(readErr, fs.ErrNotExist) && k.Key.Size.XMSS < leanxmss.Height
}

// readCache returns a cache without checking it against the key.
func (k *pqKey) readCache(tree leanxmss.Tree) (*leanxmss.Cache, error) {
	if cache := k.built[tree]; cache != nil {
		return cache, nil
	}
	cache, err := k.found.ReadCache(tree, k.Key.Size)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: copy the cache beside its keystore, because building it again takes hours", err)
	}
	return cache, err
}

// checkCache fails unless the cache belongs to the key and its seed.
func (k *pqKey) checkCache(tree leanxmss.Tree, cache *leanxmss.Cache) error {
	if tree == leanxmss.XMSS {
		signer, err := leanxmss.NewSigner(k.Seed, k.Key, cache)
		if err == nil {
			signer.Zero()
		}
		return err
	}
	prover, err := leanxmss.NewProver(k.Seed, k.Key, cache)
	if err == nil {
		prover.Zero()
	}
	return err
}

// checkPQFolder opens the post-quantum keys as an import does, and returns their sorted public
// keys. It builds no cache.
func checkPQFolder(ctx context.Context, files *keystore.Inventory, password keystore.Password) ([]string, error) {
	p, err := openPQFolder(ctx, files, password, func(int) {})
	defer p.zero()
	if err != nil {
		return nil, err
	}
	var keys []string
	var failed failures
	for _, k := range p.keys {
		keys = append(keys, k.Key.PublicKey.String())
		for _, tree := range trees {
			cache, err := k.readCache(tree)
			if err == nil {
				err = k.checkCache(tree, cache)
			}
			if !k.canBuild(err) {
				failed.add(k.found.File, err)
			}
		}
	}
	slices.Sort(keys)
	return keys, failed.err()
}
