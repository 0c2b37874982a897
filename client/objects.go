package client

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// Objects is a collection of objects that have the same kind and the same parent. Its methods can
// return a Problem of type not-found, exists, in-use, wrong-state or incomplete, among others.
type Objects[T any] struct {
	c *Client
	// what is the kind of object as it appears in errors, for example "cluster quota".
	what   string
	path   string
	name   func(T) string
	parent []objectName
}

// objectName is a name to validate, with the kind of its object for the error.
type objectName struct{ what, name string }

// Editable are objects that can be changed after their creation.
type Editable[T any] struct{ Objects[T] }

const (
	pathProjects  = "/v2/projects"
	pathProviders = "/v2/cluster-providers"
)

// Projects returns all projects.
func (c *Client) Projects() Editable[wire.Project] {
	return Editable[wire.Project]{Objects[wire.Project]{
		c: c, what: "project", path: pathProjects, name: func(p wire.Project) string { return p.Metadata.Name },
	}}
}

// ClusterProviders returns all providers of Kubernetes clusters.
func (c *Client) ClusterProviders() Objects[wire.ClusterProvider] {
	return Objects[wire.ClusterProvider]{
		c:    c,
		what: "cluster provider",
		path: pathProviders,
		name: func(p wire.ClusterProvider) string { return p.Metadata.Name },
	}
}

// LogicalClouds returns the logical clouds of a project.
func (c *Client) LogicalClouds(project string) Editable[wire.LogicalCloud] {
	return Editable[wire.LogicalCloud]{Objects[wire.LogicalCloud]{
		c: c, what: "logical cloud", path: pathProjects + "/" + project + "/logical-clouds",
		name:   func(l wire.LogicalCloud) string { return l.Metadata.Name },
		parent: []objectName{{"project", project}},
	}}
}

// References returns the cluster references of a logical cloud.
func (c *Client) References(project, cloud string) Editable[wire.ClusterReference] {
	return objectsOfCloud(c, project, cloud, "cluster reference", "cluster-references",
		func(r wire.ClusterReference) string { return r.Metadata.Name })
}

// Permissions returns the user permissions of a logical cloud.
func (c *Client) Permissions(project, cloud string) Editable[wire.UserPermission] {
	return objectsOfCloud(c, project, cloud, "user permission", "user-permissions",
		func(p wire.UserPermission) string { return p.Metadata.Name })
}

// Quotas returns the cluster quotas of a logical cloud.
func (c *Client) Quotas(project, cloud string) Editable[wire.ClusterQuota] {
	return objectsOfCloud(c, project, cloud, "cluster quota", "cluster-quotas",
		func(q wire.ClusterQuota) string { return q.Metadata.Name })
}

// KeyValues returns the key-values of a logical cloud. Keysteward only stores them.
func (c *Client) KeyValues(project, cloud string) Editable[wire.KeyValues] {
	return objectsOfCloud(c, project, cloud, "key-values", "kv-pairs", func(k wire.KeyValues) string {
		return k.Metadata.Name
	})
}

func objectsOfCloud[T any](c *Client, project, cloud, what, segment string, name func(T) string) Editable[T] {
	return Editable[T]{Objects[T]{
		c:      c,
		what:   what,
		path:   cloudPath(project, cloud) + "/" + segment,
		name:   name,
		parent: cloudNames(project, cloud),
	}}
}

// cloudPath returns the API path of a logical cloud. It does not escape the names, so they must be
// checked before the path is used.
func cloudPath(project, cloud string) string {
	return pathProjects + "/" + project + "/logical-clouds/" + cloud
}

func cloudNames(project, cloud string) []objectName {
	return []objectName{{"project", project}, {"logical cloud", cloud}}
}

func checkNames(names ...objectName) error {
	for _, n := range names {
		if err := CheckObject(n.what, n.name); err != nil {
			return err
		}
	}
	return nil
}

// List returns all objects, sorted by name.
func (o Objects[T]) List(ctx context.Context) ([]T, error) {
	if err := checkNames(o.parent...); err != nil {
		return nil, err
	}
	list, err := doAs[[]T](ctx, o.c, call{method: http.MethodGet, path: o.path, limit: maxList})
	if err != nil {
		return nil, fmt.Errorf("list every %s: %w", o.what, err)
	}
	return list, nil
}

// Get returns an object.
func (o Objects[T]) Get(ctx context.Context, name string) (T, error) {
	return o.requestOne(ctx, name, "", call{method: http.MethodGet, path: o.path + "/" + name})
}

// Create creates an object and returns it as stored. All attempts carry the same idempotency key.
func (o Objects[T]) Create(ctx context.Context, object T) (T, error) {
	return o.requestOne(ctx, o.name(object), "create ", call{
		method: http.MethodPost, path: o.path, json: object, idempotencyKey: rand.Text(),
	})
}

// Put replaces an existing object and returns it as stored.
func (o Editable[T]) Put(ctx context.Context, object T) (T, error) {
	name := o.name(object)
	return o.requestOne(ctx, name, "change ", call{method: http.MethodPut, path: o.path + "/" + name, json: object})
}

// Delete deletes an object.
func (o Objects[T]) Delete(ctx context.Context, name string) error {
	if err := checkNames(append(o.parent, objectName{o.what, name})...); err != nil {
		return err
	}
	r, err := o.c.do(ctx, call{method: http.MethodDelete, path: o.path + "/" + name})
	if r.uncertain && IsType(err, TypeNotFound) {
		// An earlier attempt succeeded, but its answer was lost.
		return nil
	}
	if err != nil {
		return fmt.Errorf("delete %s %s: %w", o.what, name, err)
	}
	return nil
}

// requestOne sends a request about a single object, and checks that the object in the answer has
// the requested name.
func (o Objects[T]) requestOne(ctx context.Context, name, operation string, q call) (T, error) {
	var none T
	if err := checkNames(append(o.parent, objectName{o.what, name})...); err != nil {
		return none, err
	}
	object, err := doAs[T](ctx, o.c, q)
	if err == nil && o.name(object) != name {
		err = fmt.Errorf("%w: it is for %.80q", ErrAnswer, o.name(object))
	}
	if err != nil {
		return none, fmt.Errorf("%s%s %s: %w", operation, o.what, name, err)
	}
	return object, nil
}

// dryRunTime is the longest time that a server waits for Kubernetes clusters during a dry run.
const dryRunTime = 5 * time.Second

// DryRunClouds checks changes to logical clouds, and returns those that the servers would refuse.
// It changes nothing.
func (c *Client) DryRunClouds(ctx context.Context, changes wire.DryRun) (wire.DryRunResult, error) {
	q := call{method: http.MethodPost, path: "/v2/dry-run", json: changes, wait: dryRunTime, limit: maxList}
	result, err := doAs[wire.DryRunResult](ctx, c, q)
	if err != nil {
		return result, fmt.Errorf("check logical clouds: %w", err)
	}
	return result, nil
}
