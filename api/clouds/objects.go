package clouds

import (
	"iter"
	"net/http"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// hasMetadata is any message with metadata.
type hasMetadata interface {
	comparable
	GetMetadata() *fsmpb.Metadata
}

// objectHandlers has the handlers for one kind of object under /v2.
type objectHandlers[P hasMetadata, W any] struct {
	// kindName is the name of this kind of object, such as "logical cloud". The state machine uses
	// the same name.
	kindName string
	// parentParams lists the path parameters of the parent objects, outermost first. nameParam is
	// the path parameter of the object itself.
	parentParams []string
	nameParam    string
	// The function all iterates over the objects of a parent, sorted by name. The function one
	// returns a single object, or nil if the object does not exist.
	all func(v *fsm.View, parents []string) iter.Seq[P]
	one func(v *fsm.View, parents []string, name string) P
	// fromObject extracts the message of type P from a stored object. newObject creates an object
	// that has only its metadata and the names of its parents.
	fromObject func(*fsmpb.Object) P
	newObject  func(parents []string, m *fsmpb.Metadata) *fsmpb.Object
	// readSpec reads all fields of the request body except the metadata.
	readSpec func(c *httpserver.Call, body *jsonbody.Object, o P) error
	// check tests whether the resources or ClusterRoles that an object names exist in the
	// Kubernetes clusters. It runs after the object has passed validation. It may be nil.
	check func(c *httpserver.Call, o P) error
	// show converts an object to its API form when it is read. showStored does the same after the
	// object was created or replaced.
	show       func(c *httpserver.Call, o P) W
	showStored func(o P) W
	// guarded is set if a caller that is limited to certain projects needs a permission check that
	// reads the replicated state. Call.Guard then serializes the changes of such callers, so that
	// one change cannot invalidate the check of another.
	guarded bool
	// awaitsTermination is set if the object cannot be deleted while its cloud is Terminating.
	awaitsTermination bool
	// putCreates is set if a PUT also creates the object. Such a PUT always answers 201, as in
	// EMCO.
	putCreates bool
	// readMetadata reads the object's name, for kinds whose request body does not put the name in
	// the field "metadata". It may be nil.
	readMetadata func(body *jsonbody.Object) *fsmpb.Metadata
}

func (k objectHandlers[P, W]) checkedBy(check func(*httpserver.Call, P) error) objectHandlers[P, W] {
	k.check = check
	return k
}

// namesInPath reads the names of the parent objects from the request path. If own is true, it also
// reads the name of the object itself. An invalid name yields 404, because no object can have such
// a name.
func (k objectHandlers[P, W]) namesInPath(c *httpserver.Call, own bool) (parents []string, name string, err error) {
	parents, err = pathNames(c, k.parentParams...)
	if err != nil || !own {
		return parents, "", err
	}
	name = c.Param(k.nameParam)
	if !naming.Object.MatchString(name) {
		return nil, "", problem.New(problem.NotFound, "no %s has this name", k.kindName)
	}
	return parents, name, nil
}

// pathNames returns the values of path parameters. An invalid name yields 404.
func pathNames(c *httpserver.Call, params ...string) ([]string, error) {
	names := make([]string, len(params))
	for i, param := range params {
		names[i] = c.Param(param)
		if !naming.Object.MatchString(names[i]) {
			return nil, problem.New(problem.NotFound, "no %s has this name", parentKindNames[param])
		}
	}
	return names, nil
}

var parentKindNames = map[string]string{
	"project": "project", "provider": "cluster provider", "cloud": "logical cloud", "reference": "cluster reference",
	"cluster": "Kubernetes cluster",
}

// list answers with all objects of a parent.
func (k objectHandlers[P, W]) list(c *httpserver.Call) (httpserver.Answer, error) {
	list, err := k.listShown(c)
	return httpserver.OK(list), err
}

func (k objectHandlers[P, W]) listShown(c *httpserver.Call) ([]W, error) {
	parents, _, err := k.namesInPath(c, false)
	if err != nil {
		return nil, err
	}
	if err := requireParent(c.View, k.parentParams, parents); err != nil {
		return nil, err
	}
	list := make([]W, 0)
	for o := range k.all(c.View, parents) {
		if len(parents) > 0 || k.nameParam != projectParam || c.Caller.SeesProject(o.GetMetadata().GetName()) {
			list = append(list, k.show(c, o))
		}
	}
	return list, nil
}

// requireParent returns a 404 error if the parent of the listed objects does not exist.
func requireParent(v *fsm.View, params, names []string) error {
	exists := true
	switch len(names) {
	case 1:
		isProject := params[0] == projectParam && v.Project(names[0]) != nil
		isProvider := params[0] == providerParam && v.ClusterProvider(names[0]) != nil
		exists = isProject || isProvider
	case 2:
		isCloud := params[1] == cloudParam && v.Cloud(names[0], names[1]) != nil
		isCluster := params[1] == clusterParam && v.KubernetesCluster(names[0], names[1]) != nil
		exists = isCloud || isCluster
	}
	if !exists {
		return problem.New(problem.NotFound, "%s %s does not exist",
			parentKindNames[params[len(params)-1]], names[len(names)-1])
	}
	return nil
}

func (k objectHandlers[P, W]) get(c *httpserver.Call) (httpserver.Answer, error) {
	parents, name, err := k.namesInPath(c, true)
	if err != nil {
		return httpserver.Answer{}, err
	}
	var none P
	o := k.one(c.View, parents, name)
	if o == none {
		return httpserver.Answer{}, problem.New(problem.NotFound, "%s %s does not exist", k.kindName, name)
	}
	return httpserver.OK(k.show(c, o)), nil
}

func (k objectHandlers[P, W]) create(c *httpserver.Call) (httpserver.Answer, error) {
	return k.put(c, false)
}

func (k objectHandlers[P, W]) replace(c *httpserver.Call) (httpserver.Answer, error) {
	return k.put(c, true)
}

func (k objectHandlers[P, W]) put(c *httpserver.Call, replace bool) (httpserver.Answer, error) {
	if k.guarded {
		release, err := c.Guard()
		if err != nil {
			return httpserver.Answer{}, err
		}
		defer release()
	}
	body, err := httpserver.JSONBody(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	o, err := k.objectFromRequest(c, body, replace)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := k.readSpec(c, body, k.fromObject(o)); err != nil {
		return httpserver.Answer{}, err
	}
	if err := body.Finish(true); err != nil {
		return httpserver.Answer{}, err
	}
	if k.check != nil {
		if err := k.check(c, k.fromObject(o)); err != nil {
			return httpserver.Answer{}, err
		}
	}
	kept, err := httpserver.ProposeFor[*fsmpb.Object](c, fsmpb.NewCommand(&fsmpb.PutObject{
		Object: o, Replace: replace && (!k.putCreates || k.exists(c)), NamespaceChoice: namespaceChoiceOfPut(c, o),
	}))
	if err != nil {
		return httpserver.Answer{}, err
	}
	return k.answerStored(kept, replace), nil
}

func (k objectHandlers[P, W]) exists(c *httpserver.Call) bool {
	var none P
	parents, name, err := k.namesInPath(c, true)
	return err == nil && k.one(c.Node().View(), parents, name) != none
}

// answerStored returns the answer to a create or replace request. The answer contains the object as
// it was stored.
func (k objectHandlers[P, W]) answerStored(o *fsmpb.Object, replace bool) httpserver.Answer {
	a := httpserver.OK(k.showStored(k.fromObject(o)))
	if !replace || k.putCreates {
		a.Status = http.StatusCreated
	}
	return a
}

// objectFromRequest builds an object from the names in the path, the metadata in the body and the
// idempotency key.
func (k objectHandlers[P, W]) objectFromRequest(
	c *httpserver.Call, body *jsonbody.Object, replace bool,
) (*fsmpb.Object, error) {
	parents, name, err := k.namesInPath(c, replace)
	if err != nil {
		return nil, err
	}
	var m *fsmpb.Metadata
	if k.readMetadata != nil {
		m = k.readMetadata(body)
	} else {
		m = readMetadata(body.Object("metadata"))
	}
	if err := body.Finish(false); err != nil {
		return nil, err
	}
	if replace && m.GetName() != name {
		return nil, problem.BadField("metadata.name", "%s differs from the name in the path, %s",
			problem.Quote(m.GetName()), name)
	}
	o := k.newObject(parents, m)
	if !replace {
		o.CreatedWith, err = idempotencyHash(c)
	}
	return o, err
}

func (k objectHandlers[P, W]) remove(c *httpserver.Call) (httpserver.Answer, error) {
	if k.awaitsTermination {
		if err := awaitTermination(c); err != nil {
			return httpserver.Answer{}, err
		}
	}
	if k.guarded {
		release, err := c.Guard()
		if err != nil {
			return httpserver.Answer{}, err
		}
		defer release()
	}
	parents, name, err := k.namesInPath(c, true)
	if err != nil {
		return httpserver.Answer{}, err
	}
	return c.Change(fsmpb.NewCommand(&fsmpb.DeleteObject{
		Object: k.newObject(parents, &fsmpb.Metadata{Name: name}),
	}))
}
