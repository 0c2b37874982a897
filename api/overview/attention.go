package overview

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
)

// maxPerCode keeps the list readable when, say, all pods wait.
const maxPerCode = 20

// kind is what items with one code have in common.
type kind struct {
	severity wire.Severity
	area     wire.Area
}

const (
	critical = wire.SeverityCritical
	warning  = wire.SeverityWarning
)

// kinds are by code. A test compares them with docs/monitoring.md.
var kinds = map[string]kind{
	"no-leader":             {critical, wire.AreaCluster},
	"restore-unconfirmed":   {critical, wire.AreaCluster},
	"member-unreachable":    {warning, wire.AreaCluster},
	"member-lagging":        {warning, wire.AreaCluster},
	"member-sealed":         {warning, wire.AreaCluster},
	"member-disk":           {warning, wire.AreaCluster},
	"member-check":          {warning, wire.AreaCluster},
	"certificate-expiring":  {warning, wire.AreaCluster},
	"backup-failing":        {warning, wire.AreaCluster},
	"deposits-stopped":      {critical, wire.AreaDeposits},
	"seed-missing":          {warning, wire.AreaDeposits},
	"funds-low":             {warning, wire.AreaDeposits},
	"deposits-waiting":      {warning, wire.AreaDeposits},
	"validator-slashed":     {critical, wire.AreaKeys},
	"key-front-run":         {critical, wire.AreaKeys},
	"stake-change-ignored":  {warning, wire.AreaDeposits},
	"beacon-node":           {warning, wire.AreaKeys},
	"signature-refused":     {critical, wire.AreaKeys},
	"signing-failed":        {warning, wire.AreaKeys},
	"fee-recipient":         {critical, wire.AreaKeys},
	"retired-key-deposited": {critical, wire.AreaKeys},
	"keys-unserved":         {critical, wire.AreaKeys},
	"keys-lack-copies":      {warning, wire.AreaKeys},
	"keys-without-pool":     {warning, wire.AreaKeys},
	"exit-refused":          {warning, wire.AreaKeys},
	"exit-limit":            {warning, wire.AreaKeys},
	"keystores-allowed":     {warning, wire.AreaKeys},
	"access-spans-pools":    {warning, wire.AreaKeys},
	"key-runs-elsewhere":    {critical, wire.AreaKeys},
	"signing-paused":        {warning, wire.AreaKeys},
	"duties-missed":         {warning, wire.AreaKeys},
	"keys-idle":             {warning, wire.AreaKeys},
	"duties-unknown":        {warning, wire.AreaKeys},
	"pod-waiting":           {warning, wire.AreaKeys},
	"quarantine-unproven":   {warning, wire.AreaKeys},
	"keys-unconfirmed":      {warning, wire.AreaKeys},
	"cloud-failed":          {warning, wire.AreaClouds},
	"cloud-waiting":         {warning, wire.AreaClouds},
	"kubernetes-cluster":    {warning, wire.AreaClouds},
	"kubernetes-credential": {warning, wire.AreaClouds},
}

// item is a [wire.AttentionItem] with the rules of when and to whom it is shown.
type item struct {
	code, object                 string
	title, text, action, command string
	// since is zero if the state has no time.
	since time.Time
	// age is how long it has lasted when it first appears, without since.
	age time.Duration
	// grace is how long it may last before it needs a person.
	grace time.Duration
	// concerns selects the limited callers that see it; nil is none.
	concerns func(*access.Caller) bool
}

type itemKey struct{ code, object, title string }

func everybody(*access.Caller) bool { return true }

func seesPod(namespace, name string) func(*access.Caller) bool {
	return func(c *access.Caller) bool { return c.Sees(namespace, name) }
}

// due gives items the time of their first appearance, and omits those within their grace.
func (s *Service) due(now time.Time, items []item) (due []item) {
	seen := make(map[itemKey]time.Time, len(items))
	for _, it := range items {
		key := itemKey{it.code, it.object, it.title}
		it.since = cmp.Or(it.since, s.seen[key], now.Add(-it.age))
		seen[key] = it.since
		if it.grace == 0 || now.Sub(it.since) >= it.grace {
			due = append(due, it)
		}
	}
	s.seen = seen
	return due
}

func (s *snapshot) eachItem(c *access.Caller, visit func(*item)) {
	limited := c.Limited()
	for _, items := range [][]item{s.items, s.found} {
		for i := range items {
			if it := &items[i]; !limited || it.concerns != nil && it.concerns(c) {
				visit(it)
			}
		}
	}
}

func (s *snapshot) attention(c *access.Caller) wire.Attention {
	a := wire.Attention{Items: []wire.AttentionItem{}}
	listed := make(map[string]int)
	s.eachItem(c, func(it *item) {
		a.Total++
		listed[it.code]++
		if listed[it.code] <= maxPerCode {
			a.Items = append(a.Items, wire.AttentionItem{
				Code: it.code, Severity: kinds[it.code].severity, Area: kinds[it.code].area, Object: it.object, Since: it.since.UTC(),
				Title: it.title, Text: it.text, Action: it.action, Command: it.command,
			})
		}
	})
	slices.SortFunc(a.Items, func(x, y wire.AttentionItem) int { // "critical" sorts before "warning"
		return cmp.Or(cmp.Compare(x.Severity, y.Severity), x.Since.Compare(y.Since), cmp.Compare(x.Title, y.Title))
	})
	return a
}

var plainWord = regexp.MustCompile(`^[A-Za-z0-9._/:-]+$`)

// shell quotes words, because people paste commands and callers choose names.
func shell(words ...string) string {
	for i, word := range words {
		if !plainWord.MatchString(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
