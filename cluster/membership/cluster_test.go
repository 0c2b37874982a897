package membership

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// apiURLsOf returns the API URLs in a node's state by member name.
func apiURLsOf(p *testNode) map[string]string {
	m := make(map[string]string)
	for member := range p.node.View().Members() {
		m[member.GetName()] = member.GetApiUrl()
	}
	return m
}

func TestLowestOrdinalBootstrapsCluster(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n10", "n1", "n2")
		list[0].up() // the others are not running
		list[2].up()
		eventually(t, "nobody", func() bool { return list[2].node != nil })
		list[1].up()
		leader(t, list...)
		want := map[string]string{"n1": "http://n1.test:80", "n2": "http://n2.test:80", "n10": "http://n10.test:80"}
		for _, p := range list {
			eventually(t, "all APIs are known on "+p.name, func() bool { return len(apiURLsOf(p)) == 3 })
			require.Equal(t, want, apiURLsOf(p))
			require.Equal(t, list[0].node.View().Meta().GetClusterId(), p.node.View().Meta().GetClusterId())
		}
		require.True(t, list[1].journal.Has("bootstrapping cluster"))
		for _, i := range []int{0, 2} { // n2 is before n10, whatever the order of the list
			require.False(t, list[i].journal.Has("bootstrapping cluster"))
		}
		eventually(t, "the lag is known", func() bool {
			for _, peer := range leader(t, list...).node.Status().Peers {
				if peer.Lag < 0 {
					return false
				}
			}
			return true
		})
		eventually(t, "followers know the leader's API", func() bool {
			for _, p := range list {
				if s := p.node.Status(); s.LeaderAPI == "" || s.LeaderAPI != apiURLsOf(p)[leader(t, list...).name] {
					return false
				}
			}
			return true
		})
	})
}

// depositSettingsOf returns the deposit settings in a node's state by member name.
func depositSettingsOf(p *testNode) map[string]string {
	m := make(map[string]string)
	for member := range p.node.View().Members() {
		m[member.GetName()] = member.GetDepositSettings()
	}
	return m
}

func TestChangedDepositSettingsAreAnnounced(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		list[0].depositSettings = "amount=1"
		list[1].depositSettings = "amount=1"
		for _, p := range list {
			p.up()
		}
		requireTerms := func(p *testNode, want map[string]string) {
			eventually(t, "settings on "+p.name, func() bool { return maps.Equal(want, depositSettingsOf(p)) })
		}
		for _, p := range list {
			requireTerms(p, map[string]string{"n1": "amount=1", "n2": "amount=1", "n3": ""})
		}
		for i, now := range []string{"", "amount=2"} { // none, and changed ones
			list[i].down()
			list[i].depositSettings = now
			list[i].up()
		}
		requireTerms(list[2], map[string]string{"n1": "", "n2": "amount=2", "n3": ""})
		for _, peer := range list[2].node.Status().Peers {
			require.Equal(t, peer.ID == list[1].node.ID(), peer.DepositSettings == "amount=2")
		}
	})
}

func TestChangedAPIAddressIsAnnounced(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		for _, p := range list {
			p.up()
		}
		eventually(t, "all APIs are known", func() bool { return len(apiURLsOf(list[2])) == 3 })
		id := list[0].node.View().Meta().GetClusterId()
		for _, p := range list {
			p.down()
		}
		list[1].api = "https://moved.test"
		for _, p := range list {
			p.up()
		}
		for _, p := range list {
			eventually(t, "the new URL is known on "+p.name, func() bool {
				return apiURLsOf(p)["n2"] == "https://moved.test"
			})
			require.Equal(t, id, p.node.View().Meta().GetClusterId(), "bootstrapped again")
			require.Equal(t, "http://n1.test:80", apiURLsOf(p)["n1"])
		}
	})
}

func TestClusterWaitsForUnreachableInitialMember(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		list[0].up()
		list[1].up()
		eventually(t, "it logs what it waits for", func() bool {
			return list[0].journal.Has("n3 at " + list[2].address + " does not answer")
		})
		require.False(t, list[0].node.HasState())
		require.False(t, list[1].node.HasState())
		list[2].up()
		leader(t, list...)
	})
}

// bootstrapWaitReason returns what the first node waits for.
func bootstrapWaitReason(t *testing.T, list []*testNode) string {
	t.Helper()
	f := (&discovery{peerProtocol: newPeerProtocol(list[0].config())}).runSurvey(t.Context()).decide()
	if len(f.withState) > 0 {
		return f.withState[0].Name + " already has data"
	}
	return f.waiting
}

func TestBootstrapSaysWhyItWaits(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(list []*testNode)
		want   string
	}{
		"none": {func([]*testNode) {}, ""},
		"a founder with state": {func(list []*testNode) {
			n := list[1].node
			require.NoError(t, n.Bootstrap([]raft.Server{
				{ID: raft.ServerID(n.ID()), Address: raft.ServerAddress(list[1].address)},
			}))
		}, "n2 already has data"},
		"another name": {func(list []*testNode) {
			list[0].peers = []string{list[0].peers[0], "n9=" + list[1].address}
		}, `has the name "n2" instead of n9`},
		"another list": {func(list []*testNode) {
			list[0].peers = append(list[0].peers[:2:2], "n3=127.0.0.1:1")
		}, "has different initial members"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				list := testNodes(t, "n1", "n2")
				list[1].up()
				list[0].open()
				tc.change(list)
				answering, stop := context.WithCancel(t.Context())
				done := make(chan error, 1)
				p := newPeerProtocol(list[0].config())
				go func() { done <- p.serve(answering, list[0].link.PeerListener()) }()
				eventually(t, "the other answers", func() bool {
					_, err := p.fetchIdentity(t.Context(), list[1].address)
					return err == nil
				})
				waiting := bootstrapWaitReason(t, list)
				if tc.want == "" {
					require.Empty(t, waiting)
				} else {
					require.Contains(t, waiting, tc.want)
				}
				stop()
				require.NoError(t, <-done)
			})
		})
	}
}

func TestNodeDoesNotBootstrapIfAnotherHasItsAddress(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1")
		twin := testNodes(t, "n1")
		list[0].peers = twin[0].peers
		list[0].open()
		twin[0].up() // same name and list, another disk
		eventually(t, "it reports that", func() bool {
			return strings.Contains(bootstrapWaitReason(t, list), "another node answers") || twin[0].node.HasState()
		})
		require.False(t, list[0].node.HasState())
	})
}

// post sends an announcement as any client could.
func post(t *testing.T, from *link.Link, to string, body []byte) int {
	t.Helper()
	// The connection is kept alive, so that the server reads the rest of a large body instead of
	// resetting the connection.
	c := &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return from.Dial(ctx, address) },
	}}
	defer c.CloseIdleConnections()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+to+announcePath,
		bytes.NewReader(body))
	require.NoError(t, err)
	resp, err := c.Do(req)
	require.NoError(t, err)
	_, err = io.Copy(io.Discard, resp.Body)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	return resp.StatusCode
}

func TestInvalidAnnouncementsAreRejected(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1")
		p := list[0]
		p.up()
		eventually(t, "its own API is known", func() bool { return len(apiURLsOf(p)) == 1 })
		id := p.node.ID()
		link := rafttest.Link(t, rafttest.Address(), "", nil)
		t.Cleanup(func() { _ = link.Close() })
		require.Equal(t, http.StatusBadRequest, post(t, link, p.address, []byte("{")))
		t.Cleanup(func() { assert.Len(t, apiURLsOf(p), 1) })
		for name, tc := range map[string]struct {
			a    announcement
			want int
		}{
			"stranger": {
				announcement{"evil-00000000", "evil", "127.0.0.1:1", "http://evil", "", nil},
				http.StatusForbidden,
			},
			"member":     {announcement{id, "n1", p.address, "http://moved.test", "", nil}, http.StatusOK},
			"other name": {announcement{id, "n2", p.address, "http://x", "", nil}, http.StatusBadRequest},
			"no URL":     {announcement{id, "n1", p.address, "", "", nil}, http.StatusBadRequest},
			"no host":    {announcement{id, "n1", p.address, "http://", "", nil}, http.StatusBadRequest},
			"other scheme": {
				announcement{id, "n1", p.address, "javascript:alert(1)", "", nil},
				http.StatusBadRequest,
			},
			"with credentials": {announcement{id, "n1", p.address, "http://u:p@x", "", nil}, http.StatusBadRequest},
			"split header": {
				announcement{id, "n1", p.address, "http://x\r\nSet-Cookie: a=b", "", nil},
				http.StatusBadRequest,
			},
			"long URL": {
				announcement{id, "n1", p.address, "http://" + strings.Repeat("x", maxURL), "", nil},
				http.StatusBadRequest,
			},
			"terms of lines": {announcement{id, "n1", p.address, "http://x", "a\nb", nil}, http.StatusBadRequest},
			"long terms": {
				announcement{id, "n1", p.address, "http://x", strings.Repeat("x", maxDepositSettings+1), nil},
				http.StatusBadRequest,
			},
			"with a key": {
				announcement{id, "n1", p.address, "http://moved.test", "", []announcedKey{{
					"tpm:0011223344556677", []byte("public"),
				}}},
				http.StatusOK,
			},
			"key of no kind": {
				announcement{id, "n1", p.address, "http://x", "", []announcedKey{{"0011223344556677", nil}}},
				http.StatusBadRequest,
			},
			"large key": {
				announcement{id, "n1", p.address, "http://x", "", []announcedKey{{
					"tpm:0011223344556677", make([]byte, maxPublicKey+1),
				}}},
				http.StatusBadRequest,
			},
			"many keys": {
				announcement{id, "n1", p.address, "http://x", "", slices.Repeat([]announcedKey{{
					"file:0011223344556677", nil,
				}}, maxKeys+1)},
				http.StatusBadRequest,
			},
			"no address": {announcement{id, "n1", "", "http://x", "", nil}, http.StatusBadRequest},
			"large": {
				announcement{id, "n1", strings.Repeat("x", 2*maxPeerBody), "http://x", "", nil},
				http.StatusBadRequest,
			},
		} {
			body, err := json.Marshal(tc.a)
			require.NoError(t, err)
			require.Equal(t, tc.want, post(t, link, p.address, body), name)
		}
	})
}

func TestRunRejectsInvalidURL(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		p := testNodes(t, "n1")[0]
		p.open()
		cfg := p.config()
		cfg.API = "localhost:80"
		cfg.Logger = nil
		require.ErrorIs(t, New(cfg).Run(t.Context()), errAnnouncement)
	})
}

func TestLagOfUnreachableMemberIsUnknown(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		for _, p := range list {
			p.up()
		}
		l := leader(t, list...)
		lag := func(name string) int64 {
			for _, peer := range l.node.Status().Peers {
				if strings.HasPrefix(peer.ID, name+"-") {
					return peer.Lag
				}
			}
			return -2
		}
		var lost *testNode
		for _, p := range list {
			if p != l {
				lost = p
			}
		}
		eventually(t, "the lag is known", func() bool { return lag(lost.name) >= 0 })
		lost.down()
		eventually(t, "the lag is unknown", func() bool { return lag(lost.name) == -1 || !l.node.Status().IsLeader })
	})
}

func TestMemberCannotAnnounceForAnother(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		ca := pkitest.NewAuthority(t, "Raft CA")
		list := testNodesAt(t, []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"}, "n1", "n2", "n3")
		for _, p := range list {
			host, _, err := net.SplitHostPort(p.address)
			require.NoError(t, err)
			p.security = &link.Security{Certificates: certificates(t, ca, host)}
			for _, other := range list {
				p.security.Founders = append(p.security.Founders, other.address)
			}
			p.up()
		}
		l := leader(t, list...)
		eventually(t, "all are known", func() bool { return len(apiURLsOf(l)) == 3 })
		var sender, victim *testNode
		for _, p := range list {
			switch {
			case p == l:
			case sender == nil:
				sender = p
			default:
				victim = p
			}
		}
		announce := func(a announcement) int {
			body, err := json.Marshal(a)
			require.NoError(t, err)
			return post(t, sender.link, l.address, body)
		}
		require.Equal(t, http.StatusForbidden,
			announce(announcement{
				ID:   victim.node.ID(),
				Name: victim.name,
				Raft: victim.address,
				API:  "http://evil.test",
			}))
		require.Equal(t, http.StatusForbidden,
			announce(announcement{
				ID:   victim.node.ID(),
				Name: victim.name,
				Raft: sender.address,
				API:  "http://evil.test",
			}))
		require.Equal(t, http.StatusForbidden,
			announce(announcement{
				ID:   sender.node.ID(),
				Name: sender.name,
				Raft: victim.address,
				API:  "http://evil.test",
			}))
		require.True(t, l.journal.Has("announcement rejected"))
		for _, api := range apiURLsOf(l) {
			require.NotEqual(t, "http://evil.test", api)
		}
		own := announcement{ID: sender.node.ID(), Name: sender.name, Raft: sender.address, API: "http://moved.test"}
		eventually(t, "the leader accepts the sender's own announcement", func() bool {
			l = leader(t, list...)
			return announce(own) == http.StatusOK
		})
	})
}

func TestInitialMemberReportsInvalidCertificates(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		ca := pkitest.NewAuthority(t, "Raft CA")
		list := testNodes(t, "n1", "n2")
		for i, hosts := range [][]string{{"127.0.0.1"}, {"n2.example"}} {
			list[i].security = &link.Security{
				Certificates: certificates(t, ca, hosts...),
				Founders:     []string{"127.0.0.1:1", "n2.example:1"},
			}
			list[i].up()
		}
		eventually(t, "it is logged", func() bool { return list[0].journal.Has("has an invalid certificate") })
		require.False(t, list[0].node.HasState())

		list = testNodes(t, "n1", "n2")
		for i, initialMembers := range [][]string{{"127.0.0.1:1"}, {"n2.example:1"}} {
			list[i].security = &link.Security{Certificates: certificates(t, ca, "127.0.0.1"), Founders: initialMembers}
			list[i].up()
		}
		eventually(t, "it is logged", func() bool { return list[0].journal.Has("rejected this node's certificate") })
	})
}
