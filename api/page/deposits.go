package page

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

type depositList struct {
	Pending, Final []depositRow
	// NextPending and NextFinal are the positions at which the next page of each list starts. They
	// are 0 on the last page.
	NextPending, NextFinal uint64
	Pace                   wire.Pace
	Spares                 fsm.Spares
}

type depositRow struct {
	Pubkey, Pod, Fee, Waits, Transaction, Explorer string
	Attempts                                       int
	Shared                                         bool
	Steps                                          []depositStep
	Replaced                                       time.Time
}

// depositStep is a column of a deposit's timeline. At can be zero for a completed step, because
// earlier Keysteward versions did not record the time.
type depositStep struct {
	Name, Class string
	Reached     bool
	At          time.Time
}

// Columns counts the columns of the table. Only pending deposits have a reason to wait.
func (l *depositList) Columns() int {
	if len(l.Pending) == 0 {
		return 9
	}
	return 10
}

func (v *viewRequest) deposits() (any, error) {
	after, err := v.afterParam()
	if err != nil {
		return nil, err
	}
	list := &depositList{}
	if !v.Limited() {
		list.Pace = validators.PaceOf(v.state)
		list.Spares = v.state.Spares()
	}
	switch v.Param("state") {
	case "pending":
		v.listPending(list, after)
	case "final":
		v.listFinal(list, after)
	default:
		v.listPending(list, 0)
		v.listFinal(list, 0)
	}
	return list, nil
}

// listPending lists the pending deposits, oldest first. This way a deposit keeps its place in the
// table as it advances.
func (v *viewRequest) listPending(list *depositList, from uint64) {
	var pending []*fsmpb.Deposit
	for state := fsmpb.DepositState_DEPOSIT_STATE_PLANNED; state < fsmpb.DepositState_DEPOSIT_STATE_FINAL; state++ {
		for d := range v.state.DepositsIn(state) {
			if d.GetSeq() >= from && (!v.Limited() || v.call.Caller.SeesKey(v.state.Key(d.GetPubkey()))) {
				pending = append(pending, d)
			}
		}
	}
	slices.SortFunc(pending, func(a, b *fsmpb.Deposit) int { return cmp.Compare(a.GetSeq(), b.GetSeq()) })
	if len(pending) > pageRows {
		list.NextPending = pending[pageRows].GetSeq()
		pending = pending[:pageRows]
	}
	for _, d := range pending {
		list.Pending = append(list.Pending, v.depositRow(d))
	}
}

func (v *viewRequest) depositRow(d *fsmpb.Deposit) depositRow {
	k := v.state.Key(d.GetPubkey())
	times := v.cfg.Events.DepositSteps(v.state, d.GetPubkey())
	row := depositRow{
		Pubkey:   httpserver.Hex(d.GetPubkey()),
		Pod:      holderName(k),
		Attempts: len(d.GetAttempts()) + len(d.GetLosses()),
		Replaced: times.Replaced,
		Shared:   k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED,
		Steps: []depositStep{
			{Name: "Planned", At: times.Planned},
			{Name: "Signed", At: times.Signed},
			{Name: "Sent", At: times.Sent},
			{Name: "Included", At: times.Included},
			{Name: "Final", At: times.Final},
		},
	}
	for _, a := range d.GetAttempts() {
		row.Fee = formatBillions(a.GetFeeCapWei())
		row.Transaction = httpserver.Hex(a.GetTxHash())
		if bytes.Equal(a.GetTxHash(), d.GetTxHash()) {
			break
		}
	}
	row.Explorer = v.Explorer("tx", row.Transaction)
	waits := v.WaitsFor(d.GetState())
	row.Waits = waits.Word
	present := int(d.GetState() - fsmpb.DepositState_DEPOSIT_STATE_PLANNED)
	for i := range row.Steps {
		row.Steps[i].Reached = i <= present
		if i > present {
			row.Steps[i].Class = "next"
		} else if i == present && row.Waits != "" {
			row.Steps[i].Class = "now " + waits.Shape
		}
	}
	return row
}

// WaitsFor returns what the deposits in the given state are waiting for.
func (v *viewRequest) WaitsFor(state fsmpb.DepositState) statusLabel {
	code := waiting.Code(v.state.DepositStatus().GetCode())
	signed := state != fsmpb.DepositState_DEPOSIT_STATE_PLANNED
	beforeSigning := code == waiting.InsufficientFunds || code == waiting.DailyLimit ||
		code == waiting.DepositsOff || code == waiting.BeforeIzar || code == waiting.AdoptedKeys
	switch {
	case state == fsmpb.DepositState_DEPOSIT_STATE_FINAL:
		return statusLabel{}
	case state == fsmpb.DepositState_DEPOSIT_STATE_MINED:
		return statusLabel{"wait", "Not finalized yet"}
	case code != "" && (!signed || !beforeSigning):
		return statusLabel{"warn", codeToWords(string(code))}
	case signed:
		return statusLabel{"wait", "Not in a block yet"}
	}
	return statusLabel{"wait", "Not signed yet"}
}

type stepCount struct {
	Name  string
	Waits statusLabel
	Count int64
}

// PendingSteps counts the pending deposits for the overview.
func (v *viewRequest) PendingSteps() []stepCount {
	n := v.Deposits.Counts
	return []stepCount{
		{"Planned", v.WaitsFor(fsmpb.DepositState_DEPOSIT_STATE_PLANNED), n["planned"]},
		{"Signed, sent", v.WaitsFor(fsmpb.DepositState_DEPOSIT_STATE_SENT), n["signed"] + n["sent"]},
		{"Included", v.WaitsFor(fsmpb.DepositState_DEPOSIT_STATE_MINED), n["mined"]},
	}
}
