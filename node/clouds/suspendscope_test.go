package clouds

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestSuspensionChecksOnlyClustersWithPeople(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.registerText(clusterName(0), []byte(`{apiVersion: v1, kind: Config, current-context: k,
  clusters: [{name: k, cluster: {server: "https://127.0.0.1:1"}}], users: [{name: k, user: {token: t}}],
  contexts: [{name: k, context: {cluster: k, user: k}}]}`), false)
	row := func() *fsmpb.Certificate { return s.View().Certificate(project, "c", ref(0)) }
	counts := func() bool { return newIdentityHistory(s.View()).mayHaveTokens(row()) }
	confirm := func() {
		o := newObservation(row(), fsmpb.CertificateObservation_KIND_APPLIED, reason{})
		o.Revision = row().GetWanted()
		observe := &fsmpb.ObserveCertificates{Observations: []*fsmpb.CertificateObservation{o}}
		s.propose(fsmpb.NewCommand(observe))
	}
	update := func(users map[string]*fsmpb.Identity) {
		s.put(true, &fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: &fsmpb.LogicalCloud{
			Project:    project,
			Metadata:   named("c"),
			Namespace:  s.namespace("c"),
			User:       "user",
			Identities: &fsmpb.Identities{Users: users},
		}}})
		s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	}
	s.cloud("c", []int{0})
	s.instantiate("c")
	require.False(t, counts(), "it was never applied")
	confirm()
	s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	require.False(t, counts(), "it never had an identity")
	require.True(t, identityHistory{view: s.View()}.mayHaveTokens(row()), "the audit log no longer shows that")
	confirm()
	update(map[string]*fsmpb.Identity{"user": {Group: "team"}})
	confirm()
	require.True(t, counts())
	update(nil)
	require.True(t, counts(), "the removal is not confirmed")
	confirm()
	require.False(t, counts())
}
