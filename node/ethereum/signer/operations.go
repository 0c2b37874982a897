package signer

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// ExitConfig limits the exits that the signer signs.
type ExitConfig struct {
	Limit fsm.DailyExitLimit
	// OnRefusal is told of each exit that the state machine refuses, with the limit that applied to
	// its caller. It may be nil.
	OnRefusal func(err error, limit fsm.DailyExitLimit, pubkeys ...validator.PublicKey)
}

// SignOperation signs an exit or a deposit. The caller must already be authorized. The leader
// commits an audit record before anything is signed. The errors are the same as for [Signer.Sign].
func (s *Signer) SignOperation(
	ctx context.Context, by *fsmpb.Caller, pubkey validator.PublicKey, op *message.Operation,
) (validator.Signature, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	if err := s.Ready(); err != nil {
		return validator.Signature{}, err
	}
	cmd := &fsmpb.Command{Caller: by, Body: fsmpb.BodyOf(&fsmpb.RecordAct{
		Action: fsm.ExitAction, Object: pubkey.String(),
		Detail: fmt.Sprintf("validator %d from epoch %d, signed only", op.ValidatorIndex, op.Epoch),
	})}
	if d := op.Deposit; op.Type == message.TypeDeposit {
		if d.PublicKey != pubkey {
			return validator.Signature{}, fmt.Errorf("%w: the deposit is for key %s, not %s",
				ErrRefused, d.PublicKey, pubkey)
		}
		cmd.Body = fsmpb.BodyOf(&fsmpb.ApproveDeposit{
			Pubkey: pubkey[:], Credentials: d.Credentials[:], AmountGwei: d.AmountGwei,
		})
	}
	askLeader := func(ctx context.Context) (err error) {
		ctx, cancel := s.leader.attemptContext(ctx)
		defer cancel()
		var got leaderResponse
		if s.node.Leads() {
			got, err = s.leader.commitOperation(ctx, cmd)
		} else {
			err = s.leader.ask(ctx, OperationPath, cmd, &got)
		}
		return cmp.Or(err, got.firstError())
	}
	if err := s.retry(ctx, askLeader); err != nil {
		return validator.Signature{}, err
	}
	return s.secrets.sign(ctx, s.node.View(), pubkey, op.Root)
}

// commitOperation commits the command that allows an exit or a deposit. It runs on the leader.
func (l *leaderClient) commitOperation(ctx context.Context, cmd *fsmpb.Command) (got leaderResponse, err error) {
	if err := l.node.MissedRestore(); err != nil {
		return got, err
	}
	limit := l.node.View().ExitLimitFor(l.exits.Limit, cmd.GetCaller())
	allow, err := l.commandFor(cmd, limit)
	if err != nil {
		return got, err
	}
	allow.Caller = cmd.GetCaller()
	_, err = l.node.Propose(ctx, allow)
	if refusal := finalRefusal(err); refusal != nil {
		if exits := allow.GetAllowExits().GetExits(); len(exits) > 0 && l.exits.OnRefusal != nil {
			l.exits.OnRefusal(refusal, limit, validator.PublicKey(exits[0].GetPubkey()))
		}
		got.refuse(0, refusal)
		return got, nil
	}
	return got, err
}

// commandFor converts a member's request for an exit or a deposit to the command that the leader
// proposes. Members of every version request an exit by sending the exit's audit record. The leader
// builds the command from that record, and adds the daily exit limit from its own configuration.
func (l *leaderClient) commandFor(asked *fsmpb.Command, limit fsm.DailyExitLimit) (*fsmpb.Command, error) {
	if asked.GetApproveDeposit() != nil {
		return &fsmpb.Command{Body: asked.GetBody()}, nil
	}
	record := asked.GetRecordAct()
	pubkey, err := validator.ParsePublicKey(record.GetObject())
	if err != nil || record.GetAction() != fsm.ExitAction {
		return nil, errors.New("the command is not an exit or deposit")
	}
	exits := []*fsmpb.AllowExits_Exit{{Pubkey: pubkey[:], Detail: record.GetDetail()}}
	return l.node.View().ExitCommands(exits, limit)[0], nil
}
