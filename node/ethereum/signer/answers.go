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
	// answersEvery is how often a node tells the leader which requests of shared pools it has answered.
	answersEvery = 250 * time.Millisecond
	// answersAttempts is how often a node tries to deliver one such report, which is enough to outlast a leader change. A leader
	// of version 9b7ab5f5 refuses every attempt.
	answersAttempts = 8
)

// decideAndRecord calls decide, and records the outcome if the pod is in a shared pool. A conflict with an earlier message
// normally counts as a lost race against another pod. If the same pod asked for both messages, it is refused as slashable
// instead.
func (s *Signer) decideAndRecord(r *shares.Request, decide func() error) error {
	if r.Kind == shares.OtherMessage || s.node.View().PoolPod(r.Pod) == nil {
		return decide()
	}
	contradicts := s.shares.Asked(r)
	err := decide()
	refusal := finalRefusal(err)
	lostRace := refusal != nil && refusal.Code == fsm.LostRace
	if lostRace && contradicts {
		return refusedError(&fsm.Refusal{Code: fsm.Slashable, Detail: fmt.Sprintf(
			"this pod has asked for two different messages of key %s for the duty of slot %d: stop its validator client", r.Key, r.Slot)})
	}
	if err == nil || lostRace {
		s.shares.Answered(r, err == nil)
	}
	return err
}

// sendAnswers periodically tells the leader which requests of shared pools this node has answered, until the context ends. A
// lost report only delays a key's move to another pod, or causes an extra pod to get the key.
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
	ctx, cancel := s.leader.attempt(ctx)
	defer cancel()
	return s.leader.ask(ctx, AnswersPath, list, &struct{}{})
}

func (s *Signer) receiveAnswers(_ context.Context, list *[]shares.Answers) (struct{}, error) {
	return struct{}{}, s.shares.RecordAnswers(*list)
}
