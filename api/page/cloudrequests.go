package page

import (
	"cmp"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/clouds"
)

// requestRow shows how far one user's CSR has got in one cluster.
type requestRow struct {
	wire.CloudUserStatus

	// Steps is empty for a user who gets tokens.
	Steps []requestStep
	Waits string
}

// requestStep has the Shape of a [statusLabel]. State says the same in words.
type requestStep struct{ Name, Shape, State string }

// These are the steps of a CSR, as indexes of requestSteps.
const (
	csrCreation = iota
	csrApproval
	csrSignature
	csrStorage
	csrDone
)

var requestSteps = [csrDone]struct{ name, waits string }{
	csrCreation:  {"Created", "the leader is creating the key and its CSR"},
	csrApproval:  {"Approved", "the leader is approving the CSR"},
	csrSignature: {"Signed", "the cluster's signer has not issued the certificate yet"},
	csrStorage:   {"Stored", "the leader is testing the certificate"},
}

func requestRows(c wire.CloudClusterStatus) (rows []requestRow) {
	if c.Users == nil {
		return nil
	}
	for _, u := range *c.Users {
		row := requestRow{CloudUserStatus: u}
		if u.Credential != "token" {
			row.addSteps()
		}
		if row.Waits == c.Reason.Message {
			row.Waits = "" // The cluster's line already shows this reason.
		}
		rows = append(rows, row)
	}
	return rows
}

func (r *requestRow) addSteps() {
	next := nextRequestStep(r.CloudUserStatus)
	if next < csrDone {
		r.Waits = cmp.Or(r.Reason.Message, requestSteps[next].waits)
	}
	for i, step := range requestSteps {
		shown := requestStep{step.name, "wait", "pending"}
		switch {
		case i < next:
			shown = requestStep{step.name, "", "done"}
		case i > next:
			shown = requestStep{step.name, "off", "not begun"}
		case r.Step == wire.CloudStepDenied, r.Step == wire.CloudStepFailed:
			shown = requestStep{"Not " + strings.ToLower(step.name), "bad", "failed"}
		case r.Reason.Code != "":
			shown = requestStep{step.name, "warn", "delayed"}
		}
		r.Steps = append(r.Steps, shown)
	}
}

// nextRequestStep returns the first step that a user's latest CSR has not passed.
func nextRequestStep(u wire.CloudUserStatus) int {
	if u.Reason.Code == clouds.CodeRefused || u.Reason.Code == clouds.CodeClock {
		return csrStorage // The certificate was signed, and is unusable.
	}
	switch u.Step {
	case wire.CloudStepApproval, wire.CloudStepDenied:
		return csrApproval
	case wire.CloudStepCertificate, wire.CloudStepFailed:
		return csrSignature
	case wire.CloudStepApply, wire.CloudStepReady:
		return csrDone
	default:
		return csrCreation
	}
}
