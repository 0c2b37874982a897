package fsm

import (
	"errors"
	"fmt"
	"io"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// ErrNotRestorable says that a backup is valid, but that the state machine would refuse its
// restore.
var ErrNotRestorable = errors.New("the backup cannot be restored")

// ForeseeRestore works like [checkBackup], and also returns the state that would result from
// restoring the backup over this state. It changes nothing. The caller passes a function that
// builds the command, because the command depends on the backup's state.
func (v *View) ForeseeRestore(
	in io.Reader, clusterID string, index uint64, command func(backup *View) *fsmpb.FinishRestore,
) (backup, restored *View, err error) {
	s, err := checkBackup(in, clusterID, index, v.Meta().GetFeatureLevel())
	if err != nil {
		return nil, nil, err
	}
	backup = s.view()
	c := command(backup)
	w := beginEntry(s.db, v.Meta().GetAppliedIndex()+1, v.Meta().GetAppliedTerm())
	defer w.abort()
	w.cmd = fsmpb.NewCommand(c)
	if refusal := w.restores().rewind(c, backup, &entryTxn{txn: v.txn, meta: v.Meta()}); refusal != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrNotRestorable, refusal)
	}
	w.commit()
	return backup, s.view(), nil
}
