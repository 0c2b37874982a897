package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// nodeState is one node's local state, as stale reads return it.
type nodeState struct {
	Keys        []wire.Key
	Deposits    []wire.Deposit
	Accounts    []wire.FundingAccount
	Allocations []wire.Allocation
	Shares      []wire.Allocation // the keys of each pod in a shared pool
	Changes     []wire.StakeChange
}

var errStatus = errors.New("unexpected status")

// newHTTPClient returns a client that follows no redirects, so that each node answers itself.
func newHTTPClient(authorities *x509.CertPool) *http.Client {
	return &http.Client{
		Timeout: 5 * time.Second,
		Transport: &http.Transport{
			DialContext:         (&net.Dialer{Timeout: time.Second}).DialContext,
			TLSClientConfig:     &tls.Config{RootCAs: authorities, MinVersion: tls.VersionTLS13},
			MaxIdleConnsPerHost: 64,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// apiClient sends requests to single nodes as an admin.
type apiClient struct {
	token       string
	authorities *x509.CertPool
	http        *http.Client
}

func (a apiClient) request(ctx context.Context, method, target string, body []byte) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+a.token)
	request.Header.Set("Accept", "application/json")
	if len(body) > 0 {
		request.Header.Set("Content-Type", "application/json")
	}
	return request, nil
}

func (a apiClient) ask(ctx context.Context, api, path string, query url.Values, into any) error {
	return a.send(ctx, http.MethodGet, api+path+"?"+query.Encode(), nil, into)
}

func (a apiClient) send(ctx context.Context, method, target string, body []byte, into any) error {
	raw, err := a.exchange(ctx, method, target, body)
	if err != nil || into == nil {
		return err
	}
	if err := json.Unmarshal(raw, into); err != nil {
		return fmt.Errorf("%s %s: %w", method, target, err)
	}
	return nil
}

// exchange returns the body of a successful response.
func (a apiClient) exchange(ctx context.Context, method, target string, body []byte) ([]byte, error) {
	request, err := a.request(ctx, method, target, body)
	if err != nil {
		return nil, err
	}
	response, err := a.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	raw, err := io.ReadAll(response.Body)
	if err == nil && (response.StatusCode < 200 || response.StatusCode > 299) {
		err = fmt.Errorf("%w %s: %s", errStatus, response.Status, raw)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, target, err)
	}
	return raw, nil
}

// staleQuery returns the query of a stale read.
func staleQuery(cursor string) url.Values {
	q := url.Values{"consistency": {"stale"}}
	if cursor != "" {
		q.Set("cursor", cursor)
	}
	return q
}

// state reads all keys, deposits, stake changes and allocations of a node.
func (a apiClient) state(ctx context.Context, api string) (nodeState, error) {
	var state nodeState
	for cursor, more := "", true; more; more = cursor != "" {
		var page wire.KeyPage
		if err := a.ask(ctx, api, "/v1/keys", staleQuery(cursor), &page); err != nil {
			return state, err
		}
		state.Keys = append(state.Keys, page.Keys...)
		cursor = page.NextCursor
	}
	for cursor, more := "", true; more; more = cursor != "" {
		var page wire.DepositPage
		if err := a.ask(ctx, api, "/v1/deposits", staleQuery(cursor), &page); err != nil {
			return state, err
		}
		state.Deposits = append(state.Deposits, page.Deposits...)
		cursor = page.NextCursor
		state.Accounts = page.Accounts
	}
	for cursor, more := "", true; more; more = cursor != "" {
		var page wire.StakeChangePage
		if err := a.ask(ctx, api, "/v1/stake-changes", staleQuery(cursor), &page); err != nil {
			return state, err
		}
		state.Changes = append(state.Changes, page.Changes...)
		cursor = page.NextCursor
	}
	var assignments wire.Assignments
	if err := a.ask(ctx, api, "/assignments", staleQuery(""), &assignments); err != nil {
		return state, err
	}
	for _, a := range assignments.Assignments {
		if a.Shared {
			state.Shares = append(state.Shares, a)
		} else {
			state.Allocations = append(state.Allocations, a)
		}
	}
	return state, nil
}

// appliedIndex reads the index of the last log entry that a node applied.
func (a apiClient) appliedIndex(ctx context.Context, api string) (uint64, error) {
	var assignments wire.Assignments
	if err := a.ask(ctx, api, "/assignments", staleQuery(""), &assignments); err != nil {
		return 0, err
	}
	return uint64(assignments.AppliedIndex), nil //nolint:gosec // never negative
}

// comparedIndex reads the last log index at which a node, as leader, confirmed that the members
// have the same running hash.
func (a apiClient) comparedIndex(ctx context.Context, api string) (uint64, error) {
	metrics, err := a.exchange(ctx, http.MethodGet, api+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(metrics), "\nkeysteward_compared_index ")
	value, _, _ := strings.Cut(rest, "\n")
	index, err := strconv.ParseFloat(value, 64)
	return uint64(index), err
}
