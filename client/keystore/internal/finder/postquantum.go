package finder

import (
	"bytes"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

const (
	// These are the deposit CLI's names. The folder lies beside that of the keystores.
	registrationFolder = "pq_registrations"
	registrationPrefix = "pq_registration_data"
	leafHistoryPrefix  = "signing_protection"

	reasonCache = "cache of a post-quantum keystore"
)

var (
	leafHistory       = regexp.MustCompile(`"interchange_format_version"\s*:\s*"?6\b|"used_leaf_ranges"`)
	registrationStart = regexp.MustCompile(`^\[\s*\{[^{}]*"(bls_pubkey|xmss_pubkey)"`)
)

// PostQuantumKey is a keystore of ERC-8519.
type PostQuantumKey struct {
	*Key
	// Caches has the caches that lie beside the keystore.
	Caches map[leanxmss.Tree]Source
}

// isRegistration reports whether a file has requests of EIP-8483, even if it is cut off.
func isRegistration(base string, folded []byte) bool {
	if keyFragments.Match(folded) {
		return false
	}
	return registrationStart.Match(folded) && bytes.Contains(folded, []byte(`"calldata"`)) || hasRegistrationName(base)
}

func hasRegistrationName(base string) bool {
	return strings.HasPrefix(base, registrationPrefix) && strings.EqualFold(filepath.Ext(base), ".json")
}

// separatePostQuantum moves the post-quantum keystores and their histories to lists of their own.
// It adds the files that belong to them, and that lie just outside the searched path.
func (f *finder) separatePostQuantum() {
	f.Histories = slices.DeleteFunc(f.Histories, func(s Source) bool {
		hasLeaves := hasLeaves(s)
		if hasLeaves {
			f.LeafHistories = append(f.LeafHistories, s)
		}
		return hasLeaves
	})
	isCache := map[string]bool{}
	f.Keys = slices.DeleteFunc(f.Keys, func(key *Key) bool {
		if key.Format != PostQuantum {
			return false
		}
		found := PostQuantumKey{Key: key, Caches: f.cachesOf(key.Name)}
		for _, cache := range found.Caches {
			isCache[cache.Name] = true
		}
		f.PostQuantum = append(f.PostQuantum, found)
		return true
	})
	for i, other := range f.Others {
		if isCache[other.Name] && other.Kind == Harmless {
			f.Others[i].Reason = reasonCache
		}
	}
	f.addCompanions()
}

func hasLeaves(history Source) bool {
	r, err := history.Open()
	if err != nil {
		return false
	}
	defer r.Close()
	head, err := io.ReadAll(io.LimitReader(r, headSize))
	return err == nil && leafHistory.Match(foldASCII(head))
}

// cachesOf also finds the caches of a keystore that has another extension than .json.
func (f *finder) cachesOf(keystore string) map[leanxmss.Tree]Source {
	caches := map[leanxmss.Tree]Source{}
	for _, name := range []string{strings.TrimSuffix(keystore, filepath.Ext(keystore)), keystore} {
		for _, tree := range []leanxmss.Tree{leanxmss.XMSS, leanxmss.VRF} {
			if s, ok := f.lookUp(tree.CacheName(name)); ok {
				caches[tree] = s
			}
		}
	}
	return caches
}

// addCompanions adds each keystore's history and registration files from where the deposit CLI
// writes them, so that the searched path can be the keystore or its folder.
func (f *finder) addCompanions() {
	seen := map[string]bool{}
	for _, s := range slices.Concat(f.LeafHistories, f.Registrations) {
		seen[realPath(s.Name)] = true
	}
	add := func(list *[]Source, name string) {
		if s, ok := f.lookUp(name); ok && !seen[realPath(name)] {
			seen[realPath(name)] = true
			*list = append(*list, s)
		}
	}
	searched := map[string]bool{}
	for _, key := range f.PostQuantum {
		folder, base := filepath.Dir(key.Name), filepath.Base(key.Name)
		if rest, found := strings.CutPrefix(base, "keystore"); found {
			add(&f.LeafHistories, filepath.Join(folder, leafHistoryPrefix+rest))
		}
		if searched[folder] {
			continue
		}
		searched[folder] = true
		for _, place := range []string{folder, filepath.Join(parent(folder), registrationFolder)} {
			for _, name := range f.names(place) {
				if hasRegistrationName(name) {
					add(&f.Registrations, filepath.Join(place, name))
				}
			}
		}
	}
}
