// Package emco copies projects, Kubernetes clusters and logical clouds from the REST API of EMCO
// (Edge Multi-Cluster Orchestrator), a separate product that also manages logical clouds. The
// import creates what is missing, and never changes, deletes or instantiates anything.
package emco

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/internal/document"
)

// These are the values of Entry.Result.
const (
	Created = "created"
	// New is reported instead of Created in a dry run.
	New       = "new"
	Unchanged = "unchanged"
	// Differs means that the object differs between EMCO and Keysteward, and that Keysteward's
	// version was kept.
	Differs = "differs"
	Failed  = "failed"
)

// Entry is the result of importing one EMCO object.
type Entry struct {
	Kind   string   `json:"kind"`
	Name   string   `json:"name"`
	Result string   `json:"result"`
	Notes  []string `json:"notes,omitempty"`
}

// importer is one run of an import: it copies the objects of EMCO, and records a result for each.
type importer struct {
	from   Source
	http   *http.Client
	to     *client.Client
	dryRun bool

	entries []*Entry
	// usable is the set of Kubernetes clusters that imported clouds may refer to. Its keys have the
	// form "provider/cluster".
	usable map[string]bool
	// err is the error that ends the import.
	err error
}

// Import copies the objects from EMCO to Keysteward, and returns one entry for each. If Keysteward
// refuses an object, the import continues with the next. If an error ends the import, the entries
// collected until then are returned with it.
func Import(ctx context.Context, from Source, to *client.Client, dryRun bool) ([]*Entry, error) {
	im := &importer{
		from:    from,
		http:    from.httpClient(),
		to:      to,
		dryRun:  dryRun,
		entries: []*Entry{},
		usable:  map[string]bool{},
	}
	defer im.http.CloseIdleConnections()
	for p := range listObjects[withMetadata](ctx, im, from.CLM+"/cluster-providers") {
		im.provider(ctx, p.Metadata)
	}
	for p := range listObjects[withMetadata](ctx, im, from.Orchestrator+"/projects") {
		name := p.Metadata.Name
		project := wire.Project{Metadata: p.Metadata}
		entry, _ := copyObject(ctx, im, to.Projects(), "project", parent{}, name, project)
		if entry.Result == Failed {
			continue
		}
		for cloud := range listObjects[wire.LogicalCloud](ctx, im, from.DCM+"/projects/"+name+"/logical-clouds") {
			im.cloud(ctx, name, cloud)
		}
	}
	return im.entries, im.err
}

type withMetadata struct {
	Metadata wire.ObjectMetadata `json:"metadata"`
}

type store[T any] interface {
	Get(ctx context.Context, name string) (T, error)
	Create(ctx context.Context, object T) (T, error)
}

// parent describes the object that contains the copied object.
type parent struct {
	// prefix is the parent's path, such as "project/cloud/". It is empty for a top-level object.
	prefix string
	// closedReason is the reason why nothing may be added to the parent. It is empty if objects may
	// be added.
	closedReason string
}

// copyObject creates an EMCO object in Keysteward, unless it already exists there. The result e is
// the object's entry in the import report, and existing is the object that Keysteward has, if any.
// An invalid name sets e.Result to Failed. With any other result, the caller can safely use the
// name in a URL path.
func copyObject[T any](
	ctx context.Context, im *importer, to store[T], kind string, in parent, name string, wanted T,
) (e *Entry, existing T) {
	e = im.add(kind, in.prefix+name)
	if err := client.CheckObject(kind, name); err != nil {
		return e.end(Failed, err.Error()), existing
	}
	existing, err := to.Get(ctx, name)
	switch {
	case err == nil:
		return e.compare(wanted, existing), existing
	case !client.IsType(err, client.TypeNotFound):
		return im.fail(e, err), existing
	case in.closedReason != "":
		return e.end(Differs, "only in EMCO; not added because "+in.closedReason), existing
	case im.dryRun:
		return e.end(New), existing
	}
	if _, err := to.Create(ctx, wanted); err != nil {
		return im.fail(e, err), existing
	}
	return e.end(Created), existing
}

func (im *importer) add(kind, name string) *Entry {
	e := &Entry{Kind: kind, Name: name}
	im.entries = append(im.entries, e)
	return e
}

// fail marks the entry as failed. It also ends the whole import, unless the error affects only this
// object.
func (im *importer) fail(e *Entry, err error) *Entry {
	p, refused := errors.AsType[*client.Problem](err)
	onlyThisObject := refused &&
		p.Status < http.StatusInternalServerError &&
		p.Type != client.TypeUnauthenticated
	if !onlyThisObject || errors.Is(err, client.ErrUnavailable) {
		im.err = err
	}
	return e.end(Failed, err.Error())
}

func (e *Entry) end(result string, notes ...string) *Entry {
	e.Result = result
	e.Notes = append(e.Notes, notes...)
	return e
}

func (e *Entry) compare(inEMCO, here any) *Entry {
	e.Result = Unchanged
	for _, line := range document.Differences(inEMCO, here) {
		if strings.HasPrefix(line, "kv: ") {
			// The values are not shown, because users keep passwords in key-values.
			line = "kv: the key-value pairs differ"
		}
		e.end(Differs, line)
	}
	return e
}

func (im *importer) keyValues(ctx context.Context, to store[wire.KeyValues], in parent, address string) {
	for kv := range listObjects[wire.KeyValues](ctx, im, address+"/kv-pairs") {
		kv.Spec.Kv = append([]json.RawMessage{}, kv.Spec.Kv...)
		copyObject(ctx, im, to, "key-values", in, kv.Metadata.Name, kv)
	}
}
