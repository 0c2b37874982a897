package signerproxy

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
)

const (
	// sampleEvery is the number of rounds between two spot checks, which read one key's settings
	// back from the validator client. A round is one call of configure.
	sampleEvery = 5
	// maxRetryRounds is the longest pause, in rounds, before a refused optional setting is tried
	// again.
	maxRetryRounds = 64
	// graffitiBytes is the length of a block's graffiti.
	graffitiBytes = 32
)

// setting names a value that a validator client stores for each key.
type setting int

const (
	feeRecipient setting = iota
	gasLimit
	graffiti
	builders
	settingCount
)

// settingNames has the name of each setting in messages, in the URL path and in JSON.
var settingNames = [settingCount]struct{ text, route, field string }{
	feeRecipient: {"fee recipient", "feerecipient", "ethaddress"},
	gasLimit:     {"gas limit", "gas_limit", "gas_limit"},
	graffiti:     {"graffiti", "graffiti", "graffiti"},
	builders:     {"builders", "builder_config", ""}, // The value is the whole body.
}

func (s setting) String() string { return settingNames[s].text }

// equal reports whether a value that the client returned means the same as a value of the pool.
func (s setting) equal(client, pool string) bool {
	if s == builders {
		return sameBuilders(client, pool)
	}
	if s != graffiti {
		return strings.EqualFold(client, pool)
	}
	// Lighthouse returns all 32 bytes in hex, Prysm can pad with zero bytes, and Teku trims white
	// space.
	if raw, err := hex.DecodeString(strings.TrimPrefix(client, "0x")); err == nil && len(raw) == graffitiBytes {
		client = string(raw)
	}
	return strings.TrimSpace(strings.TrimRight(client, "\x00")) == strings.TrimSpace(pool)
}

// settingsSyncer applies the pool's fee recipient, gas limit, graffiti and builders to the client's
// keys. It reads each value first, to avoid needless writes. Most clients save the settings of all
// keys at each write, and some refuse to write a value that their own configuration file sets.
//
// However, the value that a client uses can differ from the value that it returns. The client Vero
// returns its defaults for a key that was removed and added again, but uses the key's former
// values. So the values of an added key are written once, whatever the client returns (see
// forceWrite).
type settingsSyncer struct {
	*shareReporter

	// keys lists the pod's assigned keys that the client has loaded, in sorted order.
	keys   []string
	states [settingCount]settingState
	rounds int
	// probeAt is the round in which the client is next probed for support of builders.
	probeAt int
	// scheduleAt is the round in which the client is next asked for its schedule of forks.
	scheduleAt int
	// inherited is true for each key that already had the pool's fee recipient when it was checked.
	// The client may have stored nothing for such a key, and merely have returned its default.
	inherited map[string]bool
}

// settingState tracks one setting for all keys. A key that is neither unchecked nor failed has the
// pool's value.
type settingState struct {
	setting setting
	// want is the value that the pool prescribes, or empty if the pool has none. former lists the
	// pool's earlier values, which are deleted from the validator client while want is empty. A
	// value that the client refuses to return is then deleted too. Any other value was set by the
	// operator, and is kept.
	want   string
	former []string
	// unchecked and retries are queues of keys. failed has the error of each key in retries.
	unchecked, retries []string
	failed             map[string]error
	// mustWrite has the keys whose value must be written even if the client returns the right one.
	mustWrite map[string]bool
	// written has the keys for which the client may remember a value from this proxy, including
	// keys that were removed since.
	written map[string]bool
	// shown is the failed key whose error is reported on behalf of all failed keys. The same key is
	// used for as long as it fails, so that the log does not repeat the error for each key.
	shown string
	// retryAt is the round of the next retry. pause is the current number of rounds between two
	// retries.
	retryAt, pause int
	// readable reports whether this setting can be read from the client. Some clients accept a
	// value but do not return it.
	readable bool
	fault    faultTracker
}

func newSettingsSyncer(s *shareReporter) *settingsSyncer {
	c := &settingsSyncer{shareReporter: s, inherited: map[string]bool{}}
	for name := range settingCount {
		c.states[name] = settingState{
			setting: name, failed: map[string]error{}, mustWrite: map[string]bool{}, written: map[string]bool{},
			fault: faultTracker{what: name.String() + " update"},
		}
	}
	return c
}

// track records which of the pod's assigned keys (share) the client has loaded. Both lists must be
// sorted. Each newly loaded key is queued for a check of its settings. That includes a key that the
// client had before, because only some clients keep the settings of a removed key.
func (c *settingsSyncer) track(loaded, share []string) {
	keys := share
	if !slices.Equal(loaded, share) {
		keys = slices.DeleteFunc(slices.Clone(share), func(key string) bool { return !sortedContains(loaded, key) })
	}
	if slices.Equal(keys, c.keys) {
		return
	}
	removed := func(key string) bool { return !sortedContains(keys, key) }
	for i := range c.states {
		s := &c.states[i]
		s.unchecked = slices.DeleteFunc(s.unchecked, removed)
		s.retries = slices.DeleteFunc(s.retries, removed)
		maps.DeleteFunc(s.failed, func(key string, _ error) bool { return removed(key) })
		maps.DeleteFunc(s.mustWrite, func(key string, _ bool) bool { return removed(key) })
	}
	maps.DeleteFunc(c.inherited, func(key string, _ bool) bool { return removed(key) })
	for _, key := range keys {
		if !sortedContains(c.keys, key) {
			// An earlier run of the proxy may have added the key, and stopped before it wrote the
			// settings. The fee recipient is important enough to write in any case. The graffiti is
			// written too, because the client may hold it without its padding.
			c.states[feeRecipient].mustWrite[key] = true
			c.states[graffiti].mustWrite[key] = true
			c.check(key)
		}
	}
	c.keys = keys
}

// check queues a key for a check of each setting for which the pool has a value, or once had one.
func (c *settingsSyncer) check(key string) {
	for i := range c.states {
		if s := &c.states[i]; (s.want != "" || len(s.former) > 0) && s.failed[key] == nil {
			s.unchecked = append(s.unchecked, key)
		}
	}
}

// forceWrite makes the next check of these keys write their settings, whatever the client returns.
func (c *settingsSyncer) forceWrite(keys ...string) {
	for _, key := range keys {
		for i := range c.states {
			c.states[i].mustWrite[key] = true
		}
	}
}

// checkRefused queues the keys whose registration the cluster has refused. It waits until the
// queues are empty, so that a client that keeps repeating its registrations cannot make them grow.
func (c *settingsSyncer) checkRefused() {
	for i := range c.states {
		if len(c.states[i].unchecked) > 0 {
			return
		}
	}
	for _, key := range c.takeRefusedKeys() {
		if sortedContains(c.keys, key) {
			c.forceWrite(key)
			c.check(key)
		}
	}
}

// checkAll queues all keys, because the client may have restarted and lost their settings.
func (c *settingsSyncer) checkAll() {
	c.probeAt = 0
	c.scheduleAt = 0
	for i := range c.states {
		s := &c.states[i]
		s.retryAt = 0
		if s.want != "" {
			s.unchecked = slices.DeleteFunc(slices.Clone(c.keys), func(key string) bool { return s.failed[key] != nil })
		}
	}
}

// configure applies the pool's settings to the next batch of keys, and reports whether it made
// progress. It returns an error while the fee recipient cannot be set for some key. Failures of the
// other settings are only reported, because some clients have no endpoint for graffiti or builders,
// and older releases of Prysm refuse a gas limit unless they use builders.
func (c *settingsSyncer) configure(ctx context.Context, share wire.PoolShare) (progress bool, err error) {
	c.rounds++
	wanted := [settingCount]string{feeRecipient: share.FeeRecipient, graffiti: share.Graffiti}
	if !c.OwnBuilders {
		wanted[builders] = share.BuilderConfig
	}
	if share.GasLimit != 0 {
		wanted[gasLimit] = strconv.FormatInt(share.GasLimit, 10)
	}
	if wanted[builders] != c.states[builders].want {
		c.probeAt = 0
	}
	for i := range c.states {
		c.states[i].setWant(wanted[i], c.keys)
	}
	c.checkRefused()
	if c.rounds%sampleEvery == 0 && c.sampleDiffers(ctx) {
		c.checkAll()
	}
	for i := range c.states {
		s := &c.states[i]
		progress = c.applyPending(ctx, s) || progress
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		if s.required() {
			err = s.err()
		} else {
			s.fault.set(c.log, s.err())
		}
	}
	c.recordFailures()
	c.examineBuilders(ctx)
	c.examineSchedule(ctx)
	return progress, err
}

// recordFailures records for the pod's reports each setting that cannot be applied.
func (c *settingsSyncer) recordFailures() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.findings.BuildersError = ""
	var failures []string
	for i := range c.states {
		s := &c.states[i]
		// A client that never accepted a value can refuse its deletion too. Do not report that
		// refusal, because removing the value from the pool must clear the error.
		nothingToDelete := s.want == "" && len(s.written) == 0
		switch err := s.err(); {
		case err == nil, nothingToDelete:
		case s.setting == builders && s.want != "":
			c.findings.BuildersError = err.Error()
		default:
			failures = append(failures, fmt.Sprintf("%.500s", err))
		}
	}
	c.findings.SettingsError = strings.Join(failures, "; ")
}

// sampleDiffers reports whether the settings of a sample key differ from the pool's. The keys take
// turns as the sample. This detects changes by other programs, and a client that restarted so
// quickly that no request failed.
func (c *settingsSyncer) sampleDiffers(ctx context.Context) bool {
	if len(c.keys) == 0 {
		return false
	}
	key := c.keys[c.rounds/sampleEvery%len(c.keys)]
	for i := range c.states {
		s := &c.states[i]
		if s.want == "" || len(s.unchecked) > 0 || s.failed[key] != nil {
			continue
		}
		value, err := c.read(ctx, s, key)
		// An HTTP error also counts as a difference, because that is how Prysm and Nimbus report
		// that the key has no value.
		hasNone := statusOf(err) != 0 && s.readable
		hasOther := err == nil && !s.setting.equal(value, s.want)
		if hasOther || hasNone {
			return true
		}
	}
	return false
}

// applyPending applies a setting to unchecked keys, or else retries failed ones. It reports whether
// it made progress.
func (c *settingsSyncer) applyPending(ctx context.Context, s *settingState) bool {
	if len(s.unchecked) == 0 {
		return c.retry(ctx, s)
	}
	for range min(len(s.unchecked), maxKeysPerRound) {
		key := s.unchecked[0]
		s.unchecked = s.unchecked[1:]
		err := c.apply(ctx, s, key)
		if err == nil {
			continue
		}
		// A new failure is retried first, so that it does not wait behind keys that always fail.
		if s.failed[key] == nil {
			s.retries = slices.Insert(s.retries, 0, key)
		}
		s.failed[key] = err
		s.pause = 1
		s.retryAt = c.rounds + 1
		if statusOf(err) == 0 && !errors.Is(err, errOtherValue) && !errors.Is(err, errNoValue) {
			// The client did not answer. Stop this round, because each further key could wait for a
			// timeout too.
			break
		}
	}
	return true
}

// retry applies the setting again to the keys for which it has failed, in round-robin order. It
// stops at the first failure. So if the validator client refuses the setting for all keys, each
// retry tries only one key.
func (c *settingsSyncer) retry(ctx context.Context, s *settingState) (progress bool) {
	if c.rounds < s.retryAt {
		return false
	}
	for range min(len(s.retries), maxKeysPerRound) {
		key := s.retries[0]
		s.retries = s.retries[1:]
		if err := c.apply(ctx, s, key); err != nil {
			s.failed[key] = err
			s.retries = append(s.retries, key)
			if !s.required() {
				s.pause = min(2*s.pause, maxRetryRounds)
			}
			s.retryAt = c.rounds + s.pause
			break
		}
		delete(s.failed, key)
		progress = true
	}
	return progress
}

var errOtherValue = errors.New("change it in the client's own settings")

// apply sets one setting of a key to the pool's value. If the pool no longer has a value, apply
// deletes the pool's earlier value from the client.
func (c *settingsSyncer) apply(ctx context.Context, s *settingState, key string) error {
	if s.want == "" {
		return c.deleteFormer(ctx, s, key)
	}
	value, readErr := c.read(ctx, s, key)
	matches := func(pool string) bool { return s.setting.equal(value, pool) }
	equal := readErr == nil && matches(s.want)
	skipWrite := equal && !s.mustWrite[key]
	if s.setting == feeRecipient {
		c.inherited[key] = skipWrite
	}
	if skipWrite {
		return nil
	}
	if s.setting == graffiti && !slices.ContainsFunc(s.former, matches) {
		c.prepareForGraffiti(ctx, key)
	}
	if err := c.write(ctx, s, key); err != nil {
		if equal && statusOf(err) != 0 {
			// Teku and Lodestar refuse to write a value that their proposer file sets. The key's
			// next check tries again.
			return nil
		}
		if readErr == nil && !equal {
			return fmt.Errorf("set the %s to %.100q instead of %.100q: %w", s.setting, s.want, value, err)
		}
		return fmt.Errorf("set the %s to %.100q: %w", s.setting, s.want, err)
	}
	s.written[key] = true
	delete(s.mustWrite, key)
	// Read the value back, because a client can accept a value and still prefer the one in its
	// configuration file.
	value, readErr = c.read(ctx, s, key)
	s.readable = readErr == nil
	if readErr != nil && s.setting == builders {
		return fmt.Errorf(
			"the client accepted the builder settings, but does not return them when they are read back: %w",
			readErr,
		)
	}
	if readErr == nil && !matches(s.want) {
		return fmt.Errorf("set the %s to %.100q: the client still uses %.100q for key %s: %w",
			s.setting, s.want, value, key, errOtherValue)
	}
	return nil
}

// write sends the pool's value. It pads a graffiti with the zero bytes that the block has anyway,
// because Prysm passes the graffiti on unchanged, and the REST API of Prysm's beacon node builds no
// block if the graffiti is too short. A client that rejects the padding gets the plain text.
func (c *settingsSyncer) write(ctx context.Context, s *settingState, key string) error {
	if s.setting == graffiti && len(s.want) < graffitiBytes {
		err := c.keymanager.setSetting(ctx, key, graffiti, s.want+strings.Repeat("\x00", graffitiBytes-len(s.want)))
		if statusOf(err) != http.StatusBadRequest {
			return err
		}
	}
	return c.keymanager.setSetting(ctx, key, s.setting, s.want)
}

// deleteFormer deletes a key's setting from the client, unless the operator has set it.
func (c *settingsSyncer) deleteFormer(ctx context.Context, s *settingState, key string) error {
	value, err := c.read(ctx, s, key)
	if err != nil && statusOf(err) == 0 && !errors.Is(err, errNoValue) {
		// The client did not answer, so the value may be the operator's own.
		return fmt.Errorf("read the %s: %w", s.setting, err)
	}
	isFormer := slices.ContainsFunc(s.former, func(pool string) bool { return s.setting.equal(value, pool) })
	mayHideFormer := s.mustWrite[key] && s.written[key]
	if err == nil && !isFormer && !mayHideFormer {
		return nil
	}
	// Prysm and Nimbus answer 404 if there is nothing to delete.
	if err := c.keymanager.deleteSetting(ctx, key, s.setting); err != nil && statusOf(err) != http.StatusNotFound {
		return fmt.Errorf("delete the %s: %w", s.setting, err)
	}
	delete(s.written, key)
	return nil
}

// prepareForGraffiti works around a problem in Prysm 7.1, and must run before a key's graffiti is
// first set. If graffiti is the first setting that Prysm stores for a key, the key does not get the
// default builder settings, and Prysm refuses its gas limit from then on. So if the client may have
// stored nothing for the key yet, this function stores the fee recipient first.
func (c *settingsSyncer) prepareForGraffiti(ctx context.Context, key string) {
	if address := c.states[feeRecipient].want; address != "" && c.inherited[key] {
		// The error is ignored, because the client already uses this fee recipient for the key.
		_ = c.keymanager.setSetting(ctx, key, feeRecipient, address)
		c.inherited[key] = false
	}
}

func (c *settingsSyncer) read(ctx context.Context, s *settingState, key string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.slot())
	defer cancel()
	value, err := c.keymanager.getSetting(ctx, key, s.setting)
	s.readable = s.readable || err == nil
	return value, err
}

// setWant records the pool's value, and queues all keys if it has changed.
func (s *settingState) setWant(value string, keys []string) {
	if value == s.want {
		return
	}
	if s.want != "" && !slices.Contains(s.former, s.want) {
		s.former = append(s.former, s.want)
	}
	s.want = value
	s.unchecked = slices.Clone(keys)
	s.retries = nil
	clear(s.failed)
}

// required reports whether this setting is mandatory. While a mandatory setting cannot be applied
// to some key, the validator client counts as down.
func (s *settingState) required() bool { return s.setting == feeRecipient && s.want != "" }

// err returns the error of one failed key, or nil if there is none.
func (s *settingState) err() error {
	if s.failed[s.shown] == nil && len(s.retries) > 0 {
		s.shown = s.retries[0]
	}
	return s.failed[s.shown]
}
