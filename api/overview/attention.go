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

// maxPerCode is the maximum number of listed items with the same code. It keeps the list readable when, for example, all
// pods wait for keys.
const maxPerCode = 20

// kind has the properties that all attention items with the same code share.
type kind struct {
	severity wire.Severity
	area     wire.Area
}

const (
	critical = wire.SeverityCritical
	warning  = wire.SeverityWarning
)

// kinds maps each item code to its severity and area. A test compares the codes with docs/operate/monitoring.md.
var kinds = map[string]kind{
	"no-leader":               {critical, wire.AreaCluster},
	"state-rolled-back":       {critical, wire.AreaCluster},
	"restore-unconfirmed":     {critical, wire.AreaCluster},
	"certificate-authority":   {critical, wire.AreaCluster},
	"member-unreachable":      {warning, wire.AreaCluster},
	"member-undialable":       {warning, wire.AreaCluster},
	"member-slow-disk":        {warning, wire.AreaCluster},
	"member-starved":          {warning, wire.AreaCluster},
	"member-lagging":          {warning, wire.AreaCluster},
	"member-sealed":           {warning, wire.AreaCluster},
	"member-disk":             {warning, wire.AreaCluster},
	"member-check":            {warning, wire.AreaCluster},
	"certificate-expiring":    {warning, wire.AreaCluster},
	"client-certificate":      {warning, wire.AreaKeys},
	"caller-certificate":      {warning, wire.AreaCluster},
	"token-expiring":          {warning, wire.AreaCluster},
	"token-expired":           {critical, wire.AreaKeys},
	"backup-failing":          {warning, wire.AreaCluster},
	"deposits-stopped":        {critical, wire.AreaDeposits},
	"seed-missing":            {warning, wire.AreaDeposits},
	"funds-low":               {warning, wire.AreaDeposits},
	"deposits-waiting":        {warning, wire.AreaDeposits},
	"validator-slashed":       {critical, wire.AreaKeys},
	"key-front-run":           {critical, wire.AreaKeys},
	"stake-change-ignored":    {warning, wire.AreaDeposits},
	"beacon-node":             {warning, wire.AreaKeys},
	"signature-refused":       {critical, wire.AreaKeys},
	"signing-failed":          {warning, wire.AreaKeys},
	"fee-recipient":           {critical, wire.AreaKeys},
	"retired-key-deposited":   {critical, wire.AreaKeys},
	"keys-unserved":           {critical, wire.AreaKeys},
	"pool-stopped":            {critical, wire.AreaKeys},
	"block-paid-elsewhere":    {critical, wire.AreaKeys},
	"attestation-refused":     {critical, wire.AreaKeys},
	"attestation-unconfirmed": {warning, wire.AreaKeys},
	"beacon-node-differs":     {warning, wire.AreaKeys},
	"confirmation-differs":    {warning, wire.AreaCluster},
	"keys-lack-copies":        {warning, wire.AreaKeys},
	"block-lost":              {warning, wire.AreaKeys},
	"block-missed":            {warning, wire.AreaKeys},
	"payload-lost":            {warning, wire.AreaKeys},
	"proposals-failing":       {critical, wire.AreaKeys},
	"client-outdated":         {warning, wire.AreaKeys},
	"fork-unknown":            {warning, wire.AreaKeys},
	"slot-length":             {critical, wire.AreaKeys},
	"chain-not-finalizing":    {warning, wire.AreaKeys},
	"keys-without-pool":       {warning, wire.AreaKeys},
	"exit-refused":            {warning, wire.AreaKeys},
	"exit-limit":              {warning, wire.AreaKeys},
	"keystores-allowed":       {warning, wire.AreaKeys},
	"access-spans-pools":      {warning, wire.AreaKeys},
	"key-runs-elsewhere":      {critical, wire.AreaKeys},
	"signing-paused":          {warning, wire.AreaKeys},
	"duties-missed":           {warning, wire.AreaKeys},
	"keys-idle":               {critical, wire.AreaKeys},
	"duties-unknown":          {warning, wire.AreaKeys},
	"pod-waiting":             {warning, wire.AreaKeys},
	"quarantine-unproven":     {warning, wire.AreaKeys},
	"keys-unconfirmed":        {warning, wire.AreaKeys},
	"cloud-failed":            {warning, wire.AreaClouds},
	"cloud-waiting":           {warning, wire.AreaClouds},
	"kubernetes-cluster":      {warning, wire.AreaClouds},
	"kubernetes-credential":   {warning, wire.AreaClouds},
}

// item is a problem that needs a person's attention. It has the content of a [wire.AttentionItem], and the rules for when
// and to whom it is shown.
type item struct {
	code, object                 string
	title, text, action, command string
	// since is when the problem began. It is zero if the state does not record the start time. In that case [Service.due]
	// fills it in.
	since time.Time
	// age is how long the problem has already lasted when this node first notices it. It is used only if since is zero.
	age time.Duration
	// grace is how long the problem may last before the item is shown.
	grace time.Duration
	// concerns decides whether the item is shown to a caller who can access only part of the cluster, such as one pool. If it
	// is nil, the item is hidden from all such callers. Callers with access to the whole cluster always see the item.
	concerns func(*access.Caller) bool
	// summedUpFor hides the item from the callers who see another item that includes it. It may be nil.
	summedUpFor func(*access.Caller) bool
}

type itemKey struct{ code, object, title string }

func everybody(*access.Caller) bool { return true }

func seesPod(namespace, name string) func(*access.Caller) bool {
	return func(c *access.Caller) bool { return c.Sees(namespace, name) }
}

// due returns the attention items that have lasted at least their grace period. An item without a start time gets the time at
// which this node first noticed it.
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
			it := &items[i]
			visible := !limited || (it.concerns != nil && it.concerns(c))
			summedUp := it.summedUpFor != nil && it.summedUpFor(c)
			if visible && !summedUp {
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
	// Severities are compared as strings: "critical" sorts before "warning".
	slices.SortFunc(a.Items, func(x, y wire.AttentionItem) int {
		return cmp.Or(cmp.Compare(x.Severity, y.Severity), x.Since.Compare(y.Since), cmp.Compare(x.Title, y.Title))
	})
	return a
}

var plainWord = regexp.MustCompile(`^[A-Za-z0-9._/:-]+$`)

// shell joins words to a command line, and quotes them for a shell where necessary. The words contain names that callers
// have chosen, and people paste these commands into a terminal.
func shell(words ...string) string {
	for i, word := range words {
		if !plainWord.MatchString(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
