package clouds

import (
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
)

// These limits keep the headers of an answer below 4 KiB, which is all that some proxies accept.
const (
	maxWarnings     = 3
	maxWarningBytes = 1000
)

// kubeconfigWarning returns why a user's kubeconfig may not work in a cluster, or "" if no problem
// is known. row is the certificate record that identifies the user and the cluster.
func kubeconfigWarning(v *fsm.View, row *fsmpb.Certificate, now time.Time) string {
	main := v.Certificate(row.GetProject(), row.GetCloud(), row.GetReference())
	cluster := v.KubernetesCluster(row.GetProvider(), row.GetCluster())
	user := userStatus(v, row, now)
	warn := func(what string, step wire.CloudStep, reason wire.WaitReason) string {
		if reason.Code == "" {
			return fmt.Sprintf("%s in cluster %s: %s", what, row.GetReference(), stepTexts[step])
		}
		return fmt.Sprintf("%s in cluster %s (%s): %s", what, row.GetReference(), reason.Code, reason.Message)
	}
	switch {
	case !controller.AdmitsUsers(cluster):
		return warn("the kubeconfig may not work", user.Step, healthReason(cluster))
	case !user.Ready:
		return warn(user.UserName+" has no credential yet", user.Step, user.Reason)
	case !controller.HasObjects(main):
		return warn(user.UserName+" may have no rights yet", wire.CloudStepApply, reasonOf(main, now))
	}
	return ""
}

// withWarnings adds the warnings to an answer. They are headers, because a caller with the role
// "user" cannot read the status.
func (got kubeconfigState) withWarnings(a httpserver.Answer) httpserver.Answer {
	for _, warning := range got.warnings[:min(len(got.warnings), maxWarnings)] {
		words := strings.FieldsFunc(warning, unicode.IsControl)
		line := strings.Join(words, " ")
		line = line[:min(len(line), maxWarningBytes)]
		a.Header.Add(wire.WarningHeader, strings.ToValidUTF8(line, ""))
	}
	if len(got.warnings) > maxWarnings {
		a.Header.Add(wire.WarningHeader,
			fmt.Sprintf("%d clusters are not ready: see keysteward clouds status", len(got.warnings)))
	}
	return a
}
