package httpserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/sleep"
)

// RecordPath is the URL path on the Raft port where [Server.ServeRecord] receives audit records
// from other members.
const RecordPath = "/peer/v1/record"

const (
	// maxPendingRecords limits the audit records that wait for a leader.
	maxPendingRecords = 1000
	recordTimeout     = 3 * time.Second
	recordRetryDelay  = time.Second
	maxRecordBytes    = 64 << 10
)

// RecordLater has the leader write an audit record about this request, and returns at once. It is
// for what a follower does even without a leader. The node repeats the attempt until it succeeds or
// the server stops. No other record may have the same action and object, because the leader
// recognizes a repetition by them.
func (c *Call) RecordLater(act *fsmpb.RecordAct) {
	cmd := fsmpb.NewCommand(act)
	cmd.Caller = c.Caller.Proto()
	cmd.RequestId = c.RequestID()
	log := c.Log().With("action", act.GetAction(), "object", act.GetObject())
	s := c.server
	started := s.pendingRecords.TryGo(func() error {
		if err := s.deliverRecord(s.holds.stopping, cmd); err != nil {
			log.Warn("audit record not written", "error", err)
		}
		return nil
	})
	if !started {
		log.Warn("audit record not written", "error", "too many audit records are waiting for a leader")
	}
}

// deliverRecord tries until the context ends, but always completes an attempt.
func (s *Server) deliverRecord(ctx context.Context, cmd *fsmpb.Command) error {
	for {
		err := s.deliverRecordOnce(context.WithoutCancel(ctx), cmd)
		if err == nil || sleep.For(ctx, recordRetryDelay) != nil {
			return err
		}
	}
}

func (s *Server) deliverRecordOnce(ctx context.Context, cmd *fsmpb.Command) error {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	status := s.cfg.Node.Status()
	if status.IsLeader {
		return s.recordOnce(ctx, cmd)
	}
	i := slices.IndexFunc(status.Peers, func(p node.Peer) bool { return p.ID == status.LeaderID })
	if i < 0 || s.cfg.Members == nil {
		return errors.New("no leader is reachable")
	}
	return s.sendRecord(ctx, status.Peers[i].Raft, cmd)
}

func (s *Server) sendRecord(ctx context.Context, address string, cmd *fsmpb.Command) error {
	body, err := proto.Marshal(cmd)
	if err != nil {
		return fmt.Errorf("encode the record: %w", err)
	}
	url := "http://" + address + RecordPath
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("send the record to %s: %w", address, err)
	}
	answer, err := s.cfg.Members.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("send the record to %s: %w", address, err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusNoContent {
		return fmt.Errorf("the leader at %s returned status %d for the audit record", address, answer.StatusCode)
	}
	return nil
}

// ServeRecord writes the audit record of another member's [Call.RecordLater].
func (s *Server) ServeRecord(w http.ResponseWriter, r *http.Request) {
	cmd := new(fsmpb.Command)
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRecordBytes))
	if err != nil || proto.Unmarshal(body, cmd) != nil || cmd.GetRecordAct() == nil {
		http.Error(w, "invalid audit record", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), recordTimeout)
	defer cancel()
	if err := s.recordOnce(ctx, cmd); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// recordOnce proposes the record of a command, unless an earlier attempt has written it.
func (s *Server) recordOnce(ctx context.Context, sent *fsmpb.Command) error {
	if err := s.cfg.Node.Barrier(ctx); err != nil {
		return err
	}
	act := sent.GetRecordAct()
	if hasRecord(s.cfg.Node.View(), act) {
		return nil
	}
	cmd := fsmpb.NewCommand(act)
	cmd.Caller = sent.GetCaller()
	cmd.RequestId = sent.GetRequestId()
	_, err := s.cfg.Node.Propose(ctx, cmd)
	return err
}

func hasRecord(view *fsm.View, act *fsmpb.RecordAct) bool {
	for a := range view.Audit(0) {
		if a.GetObject() == act.GetObject() && a.GetAction() == act.GetAction() {
			return true
		}
	}
	return false
}
