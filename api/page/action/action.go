// Package action has the dialogs of the web page. Each dialog explains its consequences, and calls
// an API operation when it is submitted. The API authorizes and records that call like any other.
package action

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
)

// Request has the input that is needed to build a dialog.
type Request struct {
	*httpserver.Call

	// Object names the pod, key, account or logical cloud that the dialog is about.
	Object  string
	Cluster wire.ClusterFigures
	Unused  wire.Unused
	// ReleaseIsProof means that released keys are assigned again without further proof of
	// termination.
	ReleaseIsProof bool
}

// Dialog is a form that changes something.
type Dialog struct {
	Title, Text, Button string
	// Choices are the options for the form field `choice`. The safest option comes first.
	Choices []Choice
	// Reason adds the field `reason` to the form.
	Reason bool
	// Danger describes a risk of losing money or being slashed. It is nil if the action has no such
	// risk.
	Danger *Danger
	// Seen identifies the state that the dialog describes. The form sends it back, and is rejected
	// if the state has changed, so that a person confirms only what they have read.
	Seen string
	// Back is the address of the view that shows the result.
	Back string

	// run is nil if there is nothing left to do. Text then says why, and there is no button.
	run func(form url.Values) error
	// outcome selects one of the [confirmations], and object is the name that this message shows.
	// They start as the request's action and object, and run can change them.
	outcome, object string
}

// Choice is a radio button.
type Choice struct {
	Value, Label, Text string
	Disabled           bool
}

// Danger is a warning about a risky action. To proceed, the person must type the text in Name.
type Danger struct {
	Title, Text, Name, Button string
	// Optional means that only one of the dialog's choices is risky: the radio button with the
	// value "confirmed". For the other choices, the person need not type Name.
	Optional bool
}

const choiceConfirmed = "confirmed"

var actions = map[string]struct {
	open func(Request) (*Dialog, error)
	// who and wholeCluster repeat the API's access rules, so that the page can hide buttons that
	// would fail.
	who          access.Rule
	wholeCluster bool
	// back is the default for Dialog.Back. It is for dialogs that do not lead back to the page of
	// their key or pod.
	back string
}{
	"release":  {releaseDialog, access.Changers, false, ""},
	"withdraw": {withdrawDialog, access.Changers, false, ""},
	"retire":   {retireDialog, access.Changers, true, ""},
	"resume":   {resumeDialog, access.Changers, true, "/ui/deposits"},
	"pause":    {pauseDialog, access.Changers, false, "/ui/overview"},
	"unpause":  {unpauseDialog, access.Changers, false, "/ui/overview"},
	"update":   {updateDialog, access.Changers, false, "/ui/clouds"},
	"transfer": {transferDialog, access.Admins, true, "/ui/cluster"},
	"restore":  {restoreDialog, access.Admins, true, "/ui/cluster"},
}

// Offered reports whether the page shows the action to the caller. That depends on the caller's
// role and limits.
func Offered(name string, c access.Caller) bool {
	a := actions[name]
	return slices.Contains(a.who.Roles, c.Role) && (!a.wholeCluster || !c.Limited())
}

// Open returns the dialog for an action, based on the present state.
func Open(name string, r Request) (*Dialog, error) {
	a, known := actions[name]
	switch {
	case !known:
		return nil, problem.New(problem.NotFound, "no such action")
	case !Offered(name, r.Caller):
		return nil, r.Deny("role", problem.New(problem.Forbidden,
			"%s is not permitted to perform the action %s, because of its role or its limits", r.Caller.Name, name))
	}
	d, err := a.open(r)
	if err != nil {
		return nil, err
	}
	d.Back = cmp.Or(d.Back, a.back)
	d.outcome = name
	d.object = cmp.Or(d.object, r.Object)
	return d, nil
}

// Submit checks the form and makes the change.
func (d *Dialog) Submit(form url.Values) error {
	if d.run == nil {
		return problem.New(problem.WrongState, "nothing was done")
	}
	if form.Get("seen") != d.Seen {
		return problem.New(problem.WrongState,
			"nothing was done, because the state changed while the dialog was open: review the dialog again")
	}
	dangerous := d.Danger != nil && (!d.Danger.Optional || form.Get("choice") == choiceConfirmed)
	if dangerous && strings.TrimSpace(form.Get("name")) != d.Danger.Name {
		return problem.New(problem.InvalidField, "nothing was done: type %s to confirm", d.Danger.Name)
	}
	return d.run(form)
}
