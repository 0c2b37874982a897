package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const pathAudit = "/v1/audit"

// AuditFilter selects audit records. An empty field matches all records.
type AuditFilter struct {
	// Action is the name of an action. If it ends with a dot, it matches all actions with that
	// prefix.
	Action string
	// Caller is a caller's name.
	Caller string
	// Object is the object of the action, such as default/validator-0 or a public key.
	Object string
	// Key is a public key. It selects the records of that key, and of each pod while it had the
	// key.
	Key string
}

// AuditPage returns a page of matching audit records, beginning at the sequence number from.
func (c *Client) AuditPage(ctx context.Context, f AuditFilter, from int64) (wire.AuditPage, error) {
	return c.AuditTail(ctx, f, from, 0)
}

// AuditTail is [Client.AuditPage], but skips all records before the last matching ones. A last of 0
// skips none. Use AuditPage for the following pages.
func (c *Client) AuditTail(ctx context.Context, f AuditFilter, from int64, last int) (wire.AuditPage, error) {
	query := url.Values{}
	for name, value := range map[string]string{
		"action": f.Action,
		"caller": f.Caller,
		"object": f.Object,
		"key":    f.Key,
	} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if from > 0 {
		query.Set("from", strconv.FormatInt(from, 10))
	}
	if last > 0 {
		query.Set("last", strconv.Itoa(last))
	}
	page, err := doAs[wire.AuditPage](ctx, c, call{method: http.MethodGet, path: pathAudit, query: query})
	if err != nil {
		return page, fmt.Errorf("audit records: %w", err)
	}
	if page.NextFrom != 0 && (page.NextFrom <= from || len(page.Records) == 0) {
		return page, fmt.Errorf("audit records: %w: the server repeated a page", ErrAnswer)
	}
	return page, nil
}

// KeyEvents returns what happened to a key, including the pods that had it. Only admins and
// auditors whose access is not limited may call it.
func (c *Client) KeyEvents(ctx context.Context, pubkey validator.PublicKey) (wire.KeyEvents, error) {
	list, err := doAs[wire.KeyEvents](ctx, c, call{
		method: http.MethodGet,
		path:   pathKeys + "/" + pubkey.String() + "/events",
	})
	if err != nil {
		return list, fmt.Errorf("events of key %s: %w", pubkey, err)
	}
	return list, nil
}

// AuditRecord converts a record from the API into the type that package audit can verify. Errors
// wrap [ErrAnswer].
func AuditRecord(w wire.AuditRecord) (audit.Record, error) {
	hash, err := audit.ParseHash(w.Hash)
	if err != nil || w.Seq < 1 || w.Index < 0 || w.Term < 0 || w.Version < 0 || w.Version > 1<<31 {
		return audit.Record{}, fmt.Errorf("%w: audit record %d has an invalid number or hash", ErrAnswer, w.Seq)
	}
	return audit.Record{
		Seq: uint64(w.Seq), Index: uint64(w.Index), Term: uint64(w.Term), Version: uint32(w.Version), WallMs: w.WallMs,
		Caller: w.Caller, RequestID: w.RequestID, Action: w.Action, Object: w.Object, Outcome: w.Outcome,
		Detail: w.Detail, Hash: hash,
	}, nil
}

// AuditHead converts a head (a record's sequence number and hash) from the API into the type that
// package audit uses. Errors wrap [ErrAnswer].
func AuditHead(w wire.AuditHead) (audit.Head, error) {
	hash, err := audit.ParseHash(w.Hash)
	if err != nil || w.Seq < 0 {
		return audit.Head{}, fmt.Errorf("%w: audit head %d has an invalid number or hash", ErrAnswer, w.Seq)
	}
	return audit.Head{Seq: uint64(w.Seq), Hash: hash}, nil
}
