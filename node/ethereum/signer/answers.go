package signer

import (
	"context"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// answersEvery is how often a node tells the leader which requests of shared pools it has
	// answered.
	answersEvery = 250 * time.Millisecond
	// answersAttempts is how many times a node tries to send the leader one list of answered
	// signing requests. The attempts outlast a leader change.
	answersAttempts = 8
)

// decideAndRecord runs the slashing protection check decide, and records the outcome if the pod is
// in a shared pool. Several pods of such a pool can use one key, so a conflict with an earlier
// message normally means that another pod was faster (fsm.LostRace). If the same pod asked for both
// messages, the refusal is changed to fsm.Slashable.
func (s *Signer) decideAndRecord(r *shares.Request, decide func() error) error {
	if r.Kind == shares.OtherMessage || s.node.View().PoolPod(r.Pod) == nil {
		return decide()
	}
	contradicts := s.shares.Asked(r)
	err := decide()
	refusal := finalRefusal(err)
	lostRace := refusal != nil && refusal.Code == fsm.LostRace
	late := refusal != nil && refusal.Code == LateRequest
	if contradicts && (lostRace || late) {
		return refusedError(&fsm.Refusal{Code: fsm.Slashable, Detail: fmt.Sprintf(
			"this pod has requested signatures from key %s on two different messages for the same duty in slot %d: "+
				"stop its validator client",
			r.Key, r.Slot)})
	}
	if err == nil || lostRace {
		s.shares.Answered(r, err == nil)
	}
	return err
}

// sendAnswers periodically tells the leader which signing requests of shared pools this node has
// answered, until the context ends. From these reports the leader learns which pods really use
// their keys. Losing a report is safe: it only delays a key's move to another pod, or causes an
// extra pod to get the key.
func (s *Signer) sendAnswers(ctx context.Context) {
	for sleep.For(ctx, answersEvery) == nil {
		list := s.shares.TakeAnswers()
		for attempt := 0; len(list) > 0 && attempt < answersAttempts; attempt++ {
			if s.sendToLeader(ctx, list) == nil || sleep.For(ctx, answersEvery) != nil {
				break
			}
		}
	}
}

func (s *Signer) sendToLeader(ctx context.Context, list []shares.Answers) error {
	if s.node.Leads() {
		return s.shares.RecordAnswers(list)
	}
	ctx, cancel := s.leader.attemptContext(ctx)
	defer cancel()
	return s.leader.ask(ctx, AnswersPath, list, &struct{}{})
}

func (s *Signer) receiveAnswers(_ context.Context, list *[]shares.Answers) (struct{}, error) {
	return struct{}{}, s.shares.RecordAnswers(*list)
}
