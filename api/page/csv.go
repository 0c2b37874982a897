package page

import (
	"cmp"
	"encoding/csv"
	"io"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// CSVLink returns the address of the current list as CSV.
func (v *viewRequest) CSVLink() string {
	query := url.Values{}
	for _, name := range searchParameters {
		if strings.TrimSpace(v.Param(name)) != "" {
			query.Set(name, v.Param(name))
		}
	}
	if v.Param("by") != "key" {
		query.Set("by", "pod")
	}
	return "/assignments.csv?" + query.Encode()
}

// downloadCSV sends all keys that match the search as CSV, without pagination.
func (s *Service) downloadCSV(c *httpserver.Call) (httpserver.Answer, error) {
	if by := c.Query.Get("by"); by != "" && by != "key" && by != "pod" {
		return httpserver.Answer{}, problem.BadField("by", "%s is neither key nor pod", problem.Quote(by))
	}
	v := s.newViewRequest(c)
	a := httpserver.Stream("text/csv; charset=utf-8", func(out io.Writer) error {
		w := csv.NewWriter(out)
		_ = w.Write([]string{ // A failure is reported later by w.Error.
			"pubkey", "state", "namespace", "pod", "node", "validator_index", "validator_status",
			"effective_balance_gwei", "last_signed_epoch", "pool", "pods",
		})
		for k, pod := range v.csvKeys() {
			if err := w.Write(v.csvRecord(k, pod)); err != nil {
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

// csvKeys iterates over the keys of the file, each with the name for its column pod.
func (v *viewRequest) csvKeys() iter.Seq2[*fsmpb.Key, string] {
	s := v.newSearch(v.call, v.Param("by") != "") // The page's link always has this parameter.
	visible := s.visiblePods()
	if v.Param("by") == "pod" {
		if pods, _, byPod := v.podsToList(s, visible); byPod {
			return s.keysByPod(pods)
		}
	}
	// "waiting" is a status of pods, not of keys. For this filter, export the keys that are
	// reserved for waiting pods.
	waiting := s.stateFilter == "waiting"
	if waiting {
		s.stateFilter = ""
	}
	return func(yield func(*fsmpb.Key, string) bool) {
		for k := range v.keysToList(s, visible, nil) {
			if (!waiting || k.GetReservedBy() != "") && !yield(k, cmp.Or(v.podsOf(k)...)) {
				return
			}
		}
	}
}

// keysByPod iterates over the keys of the pods in the list by pod, including those that are
// reserved for them. The filter "waiting" selects only the reserved keys, and the other states only
// the rest. A key that several pods share comes once, with the first of them.
func (s *search) keysByPod(pods []listedPod) iter.Seq2[*fsmpb.Key, string] {
	return func(yield func(*fsmpb.Key, string) bool) {
		seen := make(map[string]bool)
		for _, p := range pods {
			all := s.matchesPod(p)
			pubkeys := p.holding.Keys
			switch s.stateFilter {
			case "":
				pubkeys = slices.Concat(pubkeys, p.request.GetReserved())
			case "waiting":
				pubkeys = p.request.GetReserved()
			}
			for _, pubkey := range pubkeys {
				k := s.state.Key(pubkey)
				if seen[string(pubkey)] || (!all && !s.isNamed[string(pubkey)]) || !s.sees(k) {
					continue
				}
				seen[string(pubkey)] = true
				if !yield(k, p.FullName()) {
					return
				}
			}
		}
	}
}

func (v *viewRequest) csvRecord(k *fsmpb.Key, pod string) []string {
	var pods []string
	for _, p := range v.call.PodsOf(k) {
		pods = append(pods, p.FullName())
	}
	namespace, name, _ := strings.Cut(pod, "/")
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
