package signerproxy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
)

// probeEvery is the number of rounds of settingsSyncer between two probes of the validator client's
// builder_config route. A client that lacks the route may log every probe.
const probeEvery = 300

// builderConfig is the body of builder_config in the keymanager API. Numbers are decimal strings.
type builderConfig struct {
	MinBid      string         `json:"min_bid"`
	BoostFactor string         `json:"builder_boost_factor"`
	Builders    []builderEntry `json:"builders"`
}

type builderEntry struct {
	URL                 string   `json:"url"`
	AuthData            string   `json:"auth_data"`
	Pubkeys             []string `json:"builder_pubkeys"`
	MaxExecutionPayment string   `json:"max_execution_payment"`
	// MinBid and BoostFactor override the same fields of builderConfig.
	MinBid      string `json:"min_bid"`
	BoostFactor string `json:"builder_boost_factor"`
}

// parseBuilders returns the configuration in a canonical form, since a client fills in defaults and
// can sort its lists.
func parseBuilders(text string) (config builderConfig, valid bool) {
	if json.Unmarshal([]byte(text), &config) != nil {
		return config, false
	}
	for i := range config.Builders {
		b := &config.Builders[i]
		b.URL = strings.TrimSuffix(strings.ToLower(b.URL), "/")
		b.AuthData = strings.ToLower(b.AuthData)
		b.Pubkeys = strings.Fields(strings.ToLower(strings.Join(b.Pubkeys, " ")))
		slices.Sort(b.Pubkeys)
		b.MinBid = cmp.Or(b.MinBid, config.MinBid)
		b.BoostFactor = cmp.Or(b.BoostFactor, config.BoostFactor)
	}
	slices.SortFunc(config.Builders, func(a, b builderEntry) int {
		return cmp.Or(cmp.Compare(a.URL, b.URL), cmp.Compare(a.AuthData, b.AuthData))
	})
	return config, true
}

func sameBuilders(client, pool string) bool {
	has, valid := parseBuilders(client)
	wanted, _ := parseBuilders(pool)
	sameChoice := has.MinBid == wanted.MinBid && has.BoostFactor == wanted.BoostFactor
	return valid && sameChoice && slices.EqualFunc(has.Builders, wanted.Builders, builderEntry.equal)
}

func (b builderEntry) equal(other builderEntry) bool {
	sameBuilder := b.URL == other.URL && b.AuthData == other.AuthData && slices.Equal(b.Pubkeys, other.Pubkeys)
	sameChoice := b.MinBid == other.MinBid && b.BoostFactor == other.BoostFactor
	return sameBuilder && sameChoice && b.MaxExecutionPayment == other.MaxExecutionPayment
}

// lacksRoute reports whether a client has answered that it does not serve a route. Prysm answers
// 501 to builder_config while its network has not scheduled the Gloas fork.
func lacksRoute(err error) bool {
	statuses := []int{http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented}
	return slices.Contains(statuses, statusOf(err)) || errors.Is(err, errNoValue)
}

// examineBuilders records for the pod's reports whether the client serves builder_config, and
// whether it has builders. It probes even if the pool sets no builders, because the client may have
// its own. The route says nothing about the client's schedule: Vero has the date of Gloas without
// it, and other clients serve it without a date.
func (c *settingsSyncer) examineBuilders(ctx context.Context) {
	s := &c.states[builders]
	if c.OwnBuilders || len(c.keys) == 0 || len(s.unchecked) > 0 || c.rounds < c.probeAt {
		return
	}
	c.probeAt = c.rounds + probeEvery
	value, err := c.read(ctx, s, c.keys[0])
	if err != nil && !lacksRoute(err) {
		return
	}
	config, _ := parseBuilders(value)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.findings.LacksBuilderConfig = err != nil
	c.findings.HasBuilders = len(config.Builders) > 0
}
