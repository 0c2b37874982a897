package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/sleep"
)

// announcement asks the leader to record a member's API address and deposit settings.
type announcement struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Raft string `json:"raft"`
	API  string `json:"api"`
	// Terms are the member's deposit settings. They are empty if it makes no deposits.
	Terms string `json:"terms,omitempty"`
	// Keys describes the member's key-encryption keys by their IDs and, where they exist, their
	// public parts.
	Keys []announcedKey `json:"keys,omitempty"`
}

type announcedKey struct {
	ID     string `json:"id"`
	Public []byte `json:"public,omitempty"`
}

func (a announcement) proto() *fsmpb.Member {
	m := &fsmpb.Member{NodeId: a.ID, Name: a.Name, RaftAddress: a.Raft, ApiUrl: a.API, DepositSettings: a.Terms}
	for _, k := range a.Keys {
		m.Keys = append(m.Keys, &fsmpb.KeyEncryptionKey{Id: k.ID, Public: k.Public})
	}
	return m
}

// keepAnnounced runs until the context ends. It sends this node's announcement to the leader
// whenever the node's record in the replicated state differs from the announcement.
func keepAnnounced(ctx context.Context, cfg Config, p *peerProtocol) error {
	self := announcement{
		ID:    cfg.Node.ID(),
		Name:  cfg.Node.Name(),
		Raft:  cfg.Link.Advertised(),
		API:   cfg.API,
		Terms: cfg.Terms,
	}
	if err := self.check(); err != nil {
		return err
	}
	for {
		self.Keys = nil
		for _, k := range cfg.keys() {
			self.Keys = append(self.Keys, announcedKey{ID: k.GetId(), Public: k.GetPublic()})
		}
		if !proto.Equal(cfg.Node.View().Member(self.ID), self.proto()) {
			if err := announceOnce(ctx, cfg.Node, p, self); err != nil {
				cfg.Logger.Debug("API address not announced yet", "error", err)
			}
		}
		if err := sleep.For(ctx, announceInterval); err != nil {
			return err
		}
	}
}

func announceOnce(ctx context.Context, n *node.Node, p *peerProtocol, self announcement) error {
	status := n.Status()
	if status.LeaderID == self.ID {
		return p.recordMember(ctx, self)
	}
	for _, peer := range status.Peers {
		if peer.ID == status.LeaderID {
			return p.announce(ctx, peer.Raft, self)
		}
	}
	return node.ErrNotLeader
}

func (p *peerProtocol) serveAnnounce(w http.ResponseWriter, r *http.Request) {
	var a announcement
	if err := json.NewDecoder(io.LimitReader(r.Body, maxPeerBody)).Decode(&a); err != nil {
		http.Error(w, "malformed announcement", http.StatusBadRequest)
		return
	}
	err := p.authenticate(r.Context(), a)
	if err == nil {
		err = p.recordMember(r.Context(), a)
	}
	switch {
	case err == nil:
	case errors.Is(err, errNotMember), errors.Is(err, link.ErrNotMember):
		http.Error(w, err.Error(), http.StatusForbidden)
	case errors.Is(err, errAnnouncement):
		http.Error(w, err.Error(), http.StatusBadRequest)
	default:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

var (
	errNotMember    = errors.New("not a member of this cluster")
	errAnnouncement = errors.New("malformed announcement")
)

// These are the limits of an announcement. maxKeys is a number of keys, and the others are in
// bytes.
const (
	maxURL             = 2048
	maxDepositSettings = 1024
	maxKeys            = 16
	maxPublicKey       = 1024
)

var keyIDPattern = regexp.MustCompile(`^[a-z]{1,16}:[0-9a-f]{8,64}$`)

// check validates an announcement. The URL is later sent to API clients in Location headers, and
// the deposit settings are shown in terminals, so neither may contain arbitrary text.
func (a announcement) check() error {
	u, err := url.Parse(a.API)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
	if !isHTTP || len(a.API) > maxURL || u.User != nil {
		return fmt.Errorf("%w: invalid API URL %.100q", errAnnouncement, a.API)
	}
	if !strings.HasPrefix(a.ID, a.Name+"-") {
		return fmt.Errorf("%w: node ID %.100q does not match the name %.100q", errAnnouncement, a.ID, a.Name)
	}
	isUnprintable := func(r rune) bool { return r < ' ' || r > '~' }
	if len(a.Terms) > maxDepositSettings || strings.ContainsFunc(a.Terms, isUnprintable) {
		return fmt.Errorf("%w: invalid deposit settings %.100q", errAnnouncement, a.Terms)
	}
	if _, _, err := net.SplitHostPort(a.Raft); err != nil {
		return fmt.Errorf("%w: invalid member address %.100q", errAnnouncement, a.Raft)
	}
	return a.checkKeys()
}

func (a announcement) checkKeys() error {
	if len(a.Keys) > maxKeys {
		return fmt.Errorf("%w: %d key-encryption keys", errAnnouncement, len(a.Keys))
	}
	for _, k := range a.Keys {
		if !keyIDPattern.MatchString(k.ID) || len(k.Public) > maxPublicKey {
			return fmt.Errorf("%w: invalid key-encryption key %.100q with %d bytes",
				errAnnouncement, k.ID, len(k.Public))
		}
	}
	return nil
}

// authenticate checks that a member announces only itself. The sender's certificate must be valid
// both for the member's current address and for the announced address.
func (p *peerProtocol) authenticate(ctx context.Context, a announcement) error {
	if err := a.check(); err != nil {
		return err
	}
	for _, member := range p.node.Status().Peers {
		if member.ID != a.ID {
			continue
		}
		for _, address := range []string{member.Raft, a.Raft} {
			if err := verifySender(ctx, address); err != nil {
				p.log.Warn("announcement rejected", "announced", a.ID, "reason", err)
				return fmt.Errorf("announce %s: %w", a.ID, err)
			}
		}
		return nil
	}
	return fmt.Errorf("announce %.100q: %w", a.ID, errNotMember)
}

// recordMember proposes a command that stores an announcement in the replicated state. It accepts
// only members of the Raft configuration, because API clients send their credentials to the stored
// URL.
func (p *peerProtocol) recordMember(ctx context.Context, a announcement) error {
	if err := a.check(); err != nil {
		return err
	}
	for _, member := range p.node.Status().Peers {
		if member.ID != a.ID {
			continue
		}
		_, err := p.node.Propose(ctx, &fsmpb.Command{
			Caller: &fsmpb.Caller{Name: a.ID, Role: "member"},
			Body:   fsmpb.BodyOf(&fsmpb.SetMember{Member: a.proto()}),
		})
		if err != nil {
			return fmt.Errorf("record member %s: %w", a.ID, err)
		}
		return nil
	}
	return fmt.Errorf("record %q: %w", a.ID, errNotMember)
}

func (p *peerProtocol) announce(ctx context.Context, address string, a announcement) error {
	body, err := json.Marshal(a)
	if err != nil {
		return fmt.Errorf("announce: %w", err)
	}
	if _, err := link.Post(ctx, p.http, address, announcePath, body, maxPeerBody); err != nil {
		return fmt.Errorf("announce: %w", err)
	}
	return nil
}
