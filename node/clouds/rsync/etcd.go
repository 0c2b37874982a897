package rsync

import (
	"context"
	"encoding/json"
	"strings"

	etcd "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// These are the prefixes of the etcd keys that this package uses. An AppContext is a set of
// Kubernetes objects that rsync, EMCO's deployment service, reads from etcd and applies.
const (
	ownKeys     = "/keysteward/"
	contextKeys = "/context/"
	// rsync has a key here for each AppContext that is queued or in progress.
	activeKeys = "/activecontext/"
)

// entries holds the keys and values that one transaction has read.
type entries map[string]*mvccpb.KeyValue

func entriesOf(response *etcd.TxnResponse) entries {
	found := make(entries)
	for _, r := range response.GetResponses() {
		for _, kv := range r.GetResponseRange().GetKvs() {
			found[string(kv.Key)] = kv
		}
	}
	return found
}

func (c *Client) read(ctx context.Context, reads ...*etcd.RequestOp) (entries, error) {
	response, err := c.txn(ctx, &etcd.TxnRequest{Success: reads})
	return entriesOf(response), err
}

// revision returns the etcd revision of a key's last change, or 0 if the key does not exist.
func (e entries) revision(key string) int64 {
	if e[key] == nil {
		return 0
	}
	return e[key].ModRevision
}

// decodeValue decodes the JSON value of a key. It returns the zero value if the key is missing or
// invalid.
func decodeValue[T any](e entries, key string) (v T) {
	if e[key] != nil {
		_ = json.Unmarshal(e[key].Value, &v)
	}
	return v
}

func getOp(key string) *etcd.RequestOp {
	return &etcd.RequestOp{Request: &etcd.RequestOp_RequestRange{RequestRange: &etcd.RangeRequest{Key: []byte(key)}}}
}

// getPrefixOp returns an operation that reads all keys with this prefix. The prefix must end with a
// slash.
func getPrefixOp(prefix string) *etcd.RequestOp {
	op := getOp(prefix)
	op.GetRequestRange().RangeEnd = prefixRangeEnd(prefix)
	return op
}

func prefixRangeEnd(prefix string) []byte {
	return append([]byte(strings.TrimSuffix(prefix, "/")), '/'+1)
}

func putOp(key string, v any) *etcd.RequestOp {
	return &etcd.RequestOp{Request: &etcd.RequestOp_RequestPut{
		RequestPut: &etcd.PutRequest{Key: []byte(key), Value: []byte(jsonText(v))},
	}}
}

func deleteOp(key string) *etcd.RequestOp {
	return &etcd.RequestOp{Request: &etcd.RequestOp_RequestDeleteRange{
		RequestDeleteRange: &etcd.DeleteRangeRequest{Key: []byte(key)},
	}}
}

func deletePrefixOp(prefix string) *etcd.RequestOp {
	op := deleteOp(prefix)
	op.GetRequestDeleteRange().RangeEnd = prefixRangeEnd(prefix)
	return op
}

func unchanged(key string, revision int64) *etcd.Compare {
	return &etcd.Compare{
		Key:         []byte(key),
		Target:      etcd.Compare_MOD,
		TargetUnion: &etcd.Compare_ModRevision{ModRevision: revision},
	}
}

func jsonText(v any) string {
	text, _ := json.Marshal(v) //nolint:errchkjson // only strings, maps and Kubernetes objects
	return string(text)
}
