package signerproxy

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// A client that has the keystore of one of the cluster's keys signs without the cluster's slashing
// protection. The proxy knows only its own share, so it reports all keystores, and the cluster
// picks out its keys.

const (
	keystoresPath = "/eth/v1/keystores"
	// keystoresEvery is the time between two requests for the client's keystores.
	keystoresEvery = 30 * time.Second
	// keystoresTimeout is short, because the proxy loads no keys while it waits for the answer.
	keystoresTimeout = 2 * time.Second
	// keystoresPerReport keeps a report short. A long one would wait in a queue at the node.
	keystoresPerReport = 50
)

func (k *httpKeymanager) listKeystores(ctx context.Context) (keys []string, err error) {
	var answer struct {
		Data []struct {
			Pubkey string `json:"validating_pubkey"`
		}
	}
	err = k.call(ctx, http.MethodGet, keystoresPath, nil, &answer)
	if isNotJSON(err) {
		return nil, fmt.Errorf("GET %s: %w", keystoresPath, errNoValue)
	}
	for _, keystore := range answer.Data {
		keys = append(keys, strings.ToLower(keystore.Pubkey))
	}
	return keys, err
}

// examineKeystores records for the pod's reports which keystores the client has, if that is due.
// After a failed request the last answer still counts, because a stopped client keeps its files.
func (l *keyLoader) examineKeystores(ctx context.Context) {
	if time.Now().Before(l.keystoresDue) {
		return
	}
	l.keystoresDue = time.Now().Add(keystoresEvery)
	keys, err := l.readKeystores(ctx)
	if ctx.Err() != nil {
		return
	}
	if lacksRoute(err) {
		err = nil // Such a client has only remote keys.
	}
	l.keystoresFault.set(l.log, err)
	if err != nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keystores.pages = slices.Collect(slices.Chunk(keys, keystoresPerReport))
}

// readKeystores returns the client's keystores in sorted order, without the remote keys that some
// clients list among them. The flag "readonly" cannot tell them apart: Teku sets it for keystores
// from its command line.
func (l *keyLoader) readKeystores(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, keystoresTimeout)
	defer cancel()
	keys, err := l.keymanager.listKeystores(ctx)
	if err != nil {
		return nil, err
	}
	keys = withoutRemoteKeys(keys, l.listed)
	if len(keys) == 0 {
		return nil, nil
	}
	// The proxy of another pool may have added a remote key since the last list.
	remote, err := l.keymanager.list(ctx)
	if err != nil {
		return nil, err
	}
	slices.Sort(keys)
	return withoutRemoteKeys(keys, remote), nil
}

func withoutRemoteKeys(keys []string, remote []remoteKey) []string {
	isRemote := make(map[string]bool, len(remote))
	for _, key := range remote {
		isRemote[key.Pubkey] = true
	}
	return slices.DeleteFunc(keys, func(key string) bool { return isRemote[key] })
}

// keystorePages divides the client's keystores among successive reports.
type keystorePages struct {
	pages [][]string
	turn  int
}

// next returns the page for the next report, or the zero value if the client has no keystores.
func (p *keystorePages) next() wire.KeystorePage {
	if len(p.pages) == 0 {
		return wire.KeystorePage{}
	}
	page := p.turn % len(p.pages)
	p.turn = page + 1
	return wire.KeystorePage{Page: page, Pages: len(p.pages), Pubkeys: p.pages[page]}
}
