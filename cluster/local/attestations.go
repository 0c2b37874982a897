package local

import (
	"bytes"
	"context"
	"os"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/node/format"
)

// awaitAttestations waits until the example validators, which missed duties while the cluster was
// stopped, attest again. Each key attests once per epoch, and the nodes check once per epoch for
// keys that have not signed, so this takes up to two epochs. A validator that does not recover does
// not fail the start: `keysteward status` reports it.
func (l *launcher) awaitAttestations(ctx context.Context) error {
	const patienceInEpochs = 4
	chain := l.config.beacon()
	epoch := time.Duration(chain.SlotsPerEpoch*chain.SecondsPerSlot) * time.Second
	limited, cancel := context.WithTimeout(ctx, patienceInEpochs*epoch)
	defer cancel()
	started := time.Now()
	err := await.Poll(limited, func() (bool, error) { return l.allKeysHadADuty(), nil })
	for i := 0; err == nil && i < len(l.config.ports.API); i++ {
		err = l.awaitNoMissedDuties(limited, i, started)
	}
	if err != nil && ctx.Err() == nil {
		l.console.printf("  The example validators may still miss duties: see keysteward status, and the logs in %s\n",
			l.folder.pathTo("validators"))
	}
	return context.Cause(ctx)
}

// allKeysHadADuty reports whether each example validator with fixed keys has asked for a signature
// with each of its keys since it started.
func (l *launcher) allKeysHadADuty() bool {
	for name, before := range l.dutiesBefore {
		log, _ := os.ReadFile(l.validatorLog(name))
		if countDuties(log) < before+keysPerValidator {
			return false
		}
	}
	return true
}

// countDuties counts the lines that [exampleValidator.attest] has written to a log.
func countDuties(log []byte) int { return bytes.Count(log, []byte("\nslot ")) }

// awaitNoMissedDuties waits until node i reports no missed duties of an example validator, neither
// as an item nor in its verdict.
func (l *launcher) awaitNoMissedDuties(ctx context.Context, i int, started time.Time) error {
	c, err := l.config.newClient(l.config.tokens.Viewer, l.config.apiURL(i))
	if err != nil {
		return err
	}
	defer c.Close()
	missesDuties := func(item wire.AttentionItem) bool {
		isAbout := func(v *process) bool { return item.Object == format.PodName(defaultNamespace, v.name) }
		return item.Code == attention.DutiesMissed.Code() && slices.ContainsFunc(l.validators, isAbout)
	}
	return await.Poll(ctx, func() (bool, error) {
		overview, err := c.Overview(ctx)
		isRecovering := slices.ContainsFunc(overview.Grid.Rows, func(row wire.EpochRow) bool {
			return l.isRecovering(overview.Grid, row, started)
		})
		return err == nil && !isRecovering && !slices.ContainsFunc(overview.Attention.Items, missesDuties), nil
	})
}

// isRecovering reports whether a row of the example validators has not finished an epoch with all
// its attestations since they started. Until then, `keysteward status` can still fail.
func (l *launcher) isRecovering(grid wire.EpochGrid, row wire.EpochRow, started time.Time) bool {
	o := row.Object
	isExample := slices.ContainsFunc(l.validators, func(v *process) bool {
		return o.Namespace == defaultNamespace && o.Name == v.name
	})
	isExamplePool := o.Kind == wire.ObjectKindPool && o.Name == examplePool && l.options.Shared > 0
	if (!isExample && !isExamplePool) || o.Keys == 0 || o.Health.State == wire.HealthStatePaused {
		return false
	}
	for i, cell := range slices.Backward(row.Cells) {
		if cell.State != wire.EpochStateRunning {
			ended := grid.Start.Add(time.Duration(int64(i+1)*grid.EpochSeconds) * time.Second)
			return cell.State != wire.EpochStateDone || ended.Before(started)
		}
	}
	return false
}
