package signerproxy

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
)

const (
	// schedulePath is where Lighthouse shows its schedule of forks. No other client is known to
	// show one.
	schedulePath = "/lighthouse/spec"
	// scheduleTimeout is short, because the proxy loads no keys while it waits for the answer.
	scheduleTimeout = 2 * time.Second
	// scheduleRetryRounds is the pause after a failed request, in rounds of settingsSyncer.
	scheduleRetryRounds = 30
	// unscheduled stands for the epoch of a fork that is not scheduled.
	unscheduled = math.MaxInt64
)

func (k *httpKeymanager) gloasEpoch(ctx context.Context) (int64, error) {
	var answer struct{ Data map[string]json.RawMessage }
	err := k.call(ctx, http.MethodGet, schedulePath, nil, &answer)
	if err != nil && !isNotJSON(err) {
		return 0, err
	}
	text := strings.Trim(string(answer.Data["GLOAS_FORK_EPOCH"]), `"`)
	lacksGloas := text == "" || text == "null"
	if lacksGloas && isSchedule(answer.Data) {
		return unscheduled, nil
	}
	epoch, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("GET %s: %w", schedulePath, errNoValue)
	}
	if epoch > unscheduled {
		return unscheduled, nil
	}
	return int64(epoch), nil
}

func isSchedule(values map[string]json.RawMessage) bool {
	for name := range values {
		if strings.HasSuffix(name, "_FORK_EPOCH") {
			return true
		}
	}
	return false
}

// examineSchedule records for the pod's reports the epoch at which the client expects the Gloas
// fork. After a failed request, the last answer still counts.
func (c *settingsSyncer) examineSchedule(ctx context.Context) {
	if c.rounds < c.scheduleAt {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, scheduleTimeout)
	defer cancel()
	epoch, err := c.keymanager.gloasEpoch(ctx)
	c.scheduleAt = c.rounds + probeEvery
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		c.findings.GloasEpoch = &epoch
	case lacksRoute(err):
		c.findings.GloasEpoch = nil
	default:
		c.scheduleAt = c.rounds + scheduleRetryRounds
	}
}
