package page

import (
	"cmp"
	"encoding/csv"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// CSVLink returns the address of the current search as CSV.
func (v *viewRequest) CSVLink() string {
	query := url.Values{}
	for _, name := range searchParameters {
		if strings.TrimSpace(v.Param(name)) != "" {
			query.Set(name, v.Param(name))
		}
	}
	return strings.TrimSuffix("/assignments.csv?"+query.Encode(), "?")
}

// downloadCSV sends all keys that match the search as CSV, without pagination.
func (s *Service) downloadCSV(c *httpserver.Call) (httpserver.Answer, error) {
	checked := searchParameters
	if c.Query.Has("q") && c.Query.Has("ns") && c.Query.Has("state") {
		// The link of version 0.7.0 has all three, even if they are empty.
		checked = []string{"pool"}
	}
	if err := refuseEmptyFilters(c, checked); err != nil {
		return httpserver.Answer{}, err
	}
	v := s.newViewRequest(c)
	a := httpserver.Stream("text/csv; charset=utf-8", func(out io.Writer) error {
		w := csv.NewWriter(out)
		found := v.search()
		// "waiting" is a status of pods, not of keys. For this filter, export the keys that are
		// reserved for waiting pods.
		waiting := found.stateFilter == "waiting"
		if waiting {
			found.stateFilter = ""
		}
		_ = w.Write([]string{ // A failure is reported later by w.Error.
			"pubkey", "state", "namespace", "pod", "node", "validator_index", "validator_status",
			"effective_balance_gwei", "last_signed_epoch", "pool", "pods",
		})
		for k := range found.keys(found.visiblePods(), found.matchingKeys(), nil) {
			if waiting && k.GetReservedBy() == "" {
				continue
			}
			if err := w.Write(v.csvRecord(k)); err != nil {
				return err
			}
		}
		w.Flush()
		return w.Error()
	})
	a.Header = http.Header{
		"Content-Disposition": {`attachment; filename="assignments.csv"`},
		"Cache-Control":       {"no-store"},
	}
	return a, nil
}

func (v *viewRequest) csvRecord(k *fsmpb.Key) []string {
	var pods []string
	for _, p := range v.call.PodsOf(k) {
		pods = append(pods, p.FullName())
	}
	namespace, name, _ := strings.Cut(cmp.Or(v.podsOf(k)...), "/")
	node := v.state.Allocation(namespace, name).GetNode()
	for m := range v.state.PoolPodsNamed(namespace, name) {
		node = m.GetNode()
	}
	var index, balance, signed string
	if k.GetValidatorStatus() != "" {
		index = strconv.FormatUint(k.GetValidatorIndex(), 10)
		balance = strconv.FormatUint(k.GetEffectiveBalanceGwei(), 10)
	}
	if epoch := v.signedEpoch(k.GetPubkey()); epoch >= 0 {
		signed = strconv.FormatInt(epoch, 10)
	}
	record := []string{
		httpserver.Hex(k.GetPubkey()), keyStates[k.GetState()].filter, namespace, name, node,
		index, k.GetValidatorStatus(), balance, signed, v.state.PoolOf(k), strings.Join(pods, " "),
	}
	for i, field := range record {
		if strings.IndexAny(field, "=+-@\t\r") == 0 {
			// A spreadsheet would run such a field as a formula.
			record[i] = "'" + field
		}
	}
	return record
}
