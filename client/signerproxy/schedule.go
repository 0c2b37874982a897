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

// forkEpochs has the epochs of forks in a client's schedule. Each can be [unscheduled].
type forkEpochs struct{ gloas, heze int64 }

func (k *httpKeymanager) schedule(ctx context.Context) (forkEpochs, error) {
	var answer struct{ Data map[string]json.RawMessage }
	err := k.call(ctx, http.MethodGet, schedulePath, nil, &answer)
	if err != nil && !isNotJSON(err) {
		return forkEpochs{}, err
	}
	gloas, gloasValid := parseForkEpoch(answer.Data["GLOAS_FORK_EPOCH"])
	heze, hezeValid := parseForkEpoch(answer.Data["HEZE_FORK_EPOCH"])
	if !isSchedule(answer.Data) || !gloasValid || !hezeValid {
		return forkEpochs{}, fmt.Errorf("GET %s: %w", schedulePath, errNoValue)
	}
	return forkEpochs{gloas, heze}, nil
}

func parseForkEpoch(value json.RawMessage) (epoch int64, valid bool) {
	text := strings.Trim(string(value), `"`)
	if text == "" || text == "null" {
		return unscheduled, true
	}
	number, err := strconv.ParseUint(text, 10, 64)
	if number > unscheduled {
		return unscheduled, err == nil
	}
	return int64(number), err == nil
}

func isSchedule(values map[string]json.RawMessage) bool {
	for name := range values {
		if strings.HasSuffix(name, "_FORK_EPOCH") {
			return true
		}
	}
	return false
}

// examineSchedule records for the pod's reports the epochs at which the client expects Gloas and
// Heze. After a failed request, the last answer still counts.
func (c *settingsSyncer) examineSchedule(ctx context.Context) {
	if c.rounds < c.scheduleAt {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, scheduleTimeout)
	defer cancel()
	epochs, err := c.keymanager.schedule(ctx)
	c.scheduleAt = c.rounds + probeEvery
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		c.findings.Name = lighthouseName
		c.findings.GloasEpoch = &epochs.gloas
		c.findings.HezeEpoch = &epochs.heze
	case lacksRoute(err):
		c.findings.GloasEpoch = nil
		c.findings.HezeEpoch = nil
	default:
		c.scheduleAt = c.rounds + scheduleRetryRounds
	}
}
