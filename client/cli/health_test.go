package cli

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

func podHealth(name string, state wire.HealthState) wire.ObjectHealth {
	return wire.ObjectHealth{
		Kind:      wire.ObjectKindPod,
		Namespace: "default",
		Name:      name,
		Keys:      2,
		Health:    wire.Health{State: state, Reason: "The server says so."},
	}
}

// cellsOf has a cell for each character, in the command line's ASCII. "b" is a block in an epoch
// with missed attestations, and "p" a block without its payload.
func cellsOf(marks string) (cells []wire.EpochCell) {
	for _, mark := range marks {
		cells = append(cells, map[rune]wire.EpochCell{
			'#': {State: wire.EpochStateDone, Attested: 200, Expected: 200},
			'+': {State: wire.EpochStatePartly, Attested: 10, Expected: 200},
			'_': {State: wire.EpochStateMissed, Expected: 200},
			'=': {State: wire.EpochStatePaused},
			'>': {State: wire.EpochStateRunning},
			'?': {State: "of-a-later-release"},
			'B': {State: wire.EpochStateDone, Attested: 199, Expected: 200, Blocks: 1},
			'!': {State: wire.EpochStateDone, Blocks: 1, LostBlocks: 1},
			'p': {State: wire.EpochStateDone, Attested: 200, Expected: 200, Blocks: 1, LostPayloads: 1},
			'b': {State: wire.EpochStatePartly, Attested: 150, Expected: 200, Blocks: 1},
		}[mark])
	}
	return cells
}

func sampleGrid() wire.EpochGrid {
	start := time.Date(2027, 1, 15, 0, 0, 0, 0, time.UTC)
	pool := wire.ObjectHealth{
		Kind:   wire.ObjectKindPool,
		Name:   "main",
		Keys:   500,
		Health: wire.Health{State: wire.HealthStateWorking},
	}
	row := func(o wire.ObjectHealth, source wire.EpochSource, latest string) wire.EpochRow {
		return wire.EpochRow{Object: o, Source: source, Cells: cellsOf(strings.Repeat("#", 64-len(latest)) + latest)}
	}
	return wire.EpochGrid{
		Start: start, EpochSeconds: 384, FirstEpoch: 100, TotalRows: 14,
		Leaders: []wire.LeaderSpan{
			{Name: "n1", Since: start},
			{Since: start.Add(50 * 384 * time.Second)},
			{Name: "n3", Since: start.Add(50*384*time.Second + time.Second)},
		},
		Rows: []wire.EpochRow{
			row(podHealth("val-0", wire.HealthStateFailing), wire.EpochSourceChain, "!p#b+______>"),
			row(podHealth("val-1", wire.HealthStatePaused), wire.EpochSourceSigned, "????####======"),
			row(pool, wire.EpochSourceChain, "B########B###>"),
		},
	}
}

func TestStatusShowsTheGrid(t *testing.T) {
	t.Parallel()
	o := wire.Overview{Cluster: wire.ClusterFigures{Leader: "n3"}, Grid: sampleGrid()}
	sh := at(withOverviews(t, o))
	grid := func() string {
		_, rest, _ := strings.Cut(sh.prints(t, "status"), "\n\n")
		grid, _, _ := strings.Cut(rest, "\nMembers")
		return grid
	}
	sh.env["LANG"] = "en_US.UTF-8"
	golden(t, "epochs-ascii.golden", grid())
	sh.columns = 80
	require.Contains(t, grid(), "\x1b[1;31m××××××\x1b[0m")
	sh.env["NO_COLOR"] = "1"
	golden(t, "epochs.golden", grid())
	sh.env["LC_ALL"] = "C"
	golden(t, "epochs-ascii.golden", grid())
}

func TestGridFitsEveryTerminal(t *testing.T) {
	t.Parallel()
	o := wire.Overview{Cluster: wire.ClusterFigures{Leader: "n3"}, Grid: sampleGrid()}
	o.Grid.TotalRows = len(o.Grid.Rows)
	o.Grid.Rows[0].Object.Name = strings.Repeat("long-", 12) + "\x1b[2J7"
	o.Grid.Rows[1].Cells = nil
	o.Grid.Leaders[2].Name = strings.Repeat("member-", 9)
	sh := at(withOverviews(t, o))
	sh.env["LANG"] = "C.utf8"
	sh.env["NO_COLOR"] = "1"
	for _, sh.columns = range []int{30, 47, 80, 200} {
		grid := strings.Split(sh.prints(t, "status"), "\n\n")[1]
		requireFits(t, grid, sh.columns)
		require.Regexp(t, `2J7 +\S*×□ .*Failing`, grid, "the newest epochs stay")
		require.NotContains(t, grid, "\x1b")
	}
}

// withHealth makes a cluster report this health, and a grid and an event for whatever is asked.
func withHealth(cluster *clienttest.Cluster, objects ...wire.ObjectHealth) shell {
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		name := r.URL.Query().Get("pod") + r.URL.Query().Get("key") + r.URL.Query().Get("pool")
		selected := slices.DeleteFunc(slices.Clone(objects), func(o wire.ObjectHealth) bool {
			return name != "" && o.Name != name
		})
		switch r.URL.Path {
		case "/v1/health":
			clienttest.Answer(w, wire.HealthList{Objects: selected})
		case "/v1/epochs":
			var grid wire.EpochGrid
			if len(selected) > 0 {
				grid.Rows = []wire.EpochRow{{Object: selected[0], Cells: cellsOf("##__>")}}
			}
			clienttest.Answer(w, grid)
		case "/v1/activity":
			clienttest.Answer(w, wire.EventList{Events: []wire.Event{{Summary: name + " began to attest"}}})
		default:
			return false
		}
		return true
	}
	return at(cluster)
}

func TestGetPodsHasARowForEachPodInATerminal(t *testing.T) {
	t.Parallel()
	working := podHealth("validator-0", wire.HealthStateWorking)
	working.LastSigned = time.Now().Add(-5 * time.Hour)
	working.Health.Since = time.Now().Add(-100 * time.Hour)
	unknown := podHealth("validator-1", wire.HealthStateUnknown)
	pool := wire.ObjectHealth{Kind: wire.ObjectKindPool, Name: "default"}
	sh := withHealth(clusterWithKeys(t), working, unknown, podHealth("late", wire.HealthStateWaiting), pool)
	require.Equal(t, sh.prints(t, "assignments"), sh.prints(t, "get pods"))

	sh.columns = 80
	golden(t, "pods.golden", sh.prints(t, "get pods"))
	require.Contains(t, sh.prints(t, "get pods -o wide"), "The server says so.")
	require.NotContains(t, sh.prints(t, "get pod late"), "validator")
	for _, filter := range []string{"-n other", "--state held", "--pod validator-0"} {
		require.NotContains(t, sh.prints(t, "get pods "+filter), "late", filter)
	}
	for form, line := range map[string]string{
		"get assignments":  "assignments",
		"get pods -o json": "assignments -o json",
		"get pods -o name": "assignments -o name",
	} {
		require.Equal(t, sh.prints(t, line), sh.prints(t, form), form)
	}
	sh.rejects(t, "get pod typo", ExitFailure, `pod "typo" not found`)
}

func TestPipedListByHealthHasPodsWithoutKeys(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKeys(t)
	sh := withHealth(cluster, podHealth("dead", wire.HealthStateFailing))
	health := cluster.Intercept
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/v1/health" {
			return health(node, w, r)
		}
		dead := wire.Allocation{Namespace: "default", Pod: "dead", Shared: true, RemoteSigner: true}
		clienttest.Answer(w, wire.Assignments{Assignments: []wire.Allocation{dead}})
		return true
	}
	require.Regexp(t, `default\s+dead\s`, sh.prints(t, "get pods --health failing"))
	require.NotContains(t, sh.prints(t, "get pods"), "dead", "scripts expect a key in each row")
}

func TestGetPodsFiltersByHealth(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKeys(t)
	sh := withHealth(cluster,
		podHealth("validator-0", wire.HealthStateWorking), podHealth("validator-1", wire.HealthStateFailing))
	for _, sh.columns = range []int{0, 200} {
		listed := sh.prints(t, "get pods --health failing")
		require.Contains(t, listed, "validator-1")
		require.NotContains(t, listed, "validator-0")
		require.Equal(t, listed, sh.prints(t, "describe pods --health failing"))
		sh.rejects(t, "get pods --health ill", ExitUsage, "choose one of failing")
	}
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		return r.URL.Path == "/v1/health" && refuse(http.StatusForbidden, "forbidden", "not for you")(node, w, r)
	}
	for _, sh.columns = range []int{0, 200} {
		sh.rejects(t, "get pods --health failing", ExitFailure, "not for you")
	}
}

func TestStatusBeginsTheGridWithWhatIsKnown(t *testing.T) {
	t.Parallel()
	grid := sampleGrid()
	for i := range grid.Rows {
		grid.Rows[i].Cells = slices.Repeat([]wire.EpochCell{{State: wire.EpochStateUnknown}}, 64)
	}
	grid.Rows[0].Cells[0].Forgotten = true
	copy(grid.Rows[0].Cells[60:], cellsOf("#__>"))
	printed := at(withOverviews(t, wire.Overview{Grid: grid})).prints(t, "status")
	require.Regexp(t, `\nval-0 +#__>  33.3 %  2 keys  Failing\nval-1\* +\?{4} +2 keys  Paused\n`, printed)
	require.Contains(t, printed, "\npool main has no data for any epoch: Working\nThis node has restarted")
}

func TestStatusExitsByItsVerdict(t *testing.T) {
	t.Parallel()
	o := wire.Overview{Cluster: wire.ClusterFigures{Leader: "n3"}, Validators: wire.ValidatorCounts{Awaited: 10}}
	o.FailingPods = []wire.ObjectHealth{podHealth("dead", wire.HealthStateFailing)}
	sh := at(withOverviews(t, o))
	require.Regexp(t, `(?s)^Waiting for attestations.*Pod default/dead .*repair.*describe pod default/dead\n`,
		sh.prints(t, "status"))
	require.Empty(t, sh.prints(t, "status --quiet"))

	o.Validators.Concern = "Not all validators work"
	for _, flag := range []string{"--quiet", "--output=json", "--output=wide"} {
		got := at(withOverviews(t, o)).run(t, "status", flag)
		require.Equal(t, ExitFailure, got.code, flag)
		require.Contains(t, got.out, o.Validators.Concern, flag)
	}
}

func TestVerdictCountsValidatorsAndDatesNoFaultWrongly(t *testing.T) {
	t.Parallel()
	o := wire.Overview{
		Cluster: wire.ClusterFigures{Leader: "n3"}, Validators: wire.ValidatorCounts{Attested: 498, Expected: 500},
	}
	status := func() string {
		sh := at(withOverviews(t, o))
		sh.env["LANG"] = "C.utf8"
		sh.env["NO_COLOR"] = "1"
		sh.columns = 200
		return sh.run(t, "status").out
	}
	require.Regexp(t, `^Healthy.* ✓ .*\n498 of 500 validators attested`, status())
	item := wire.AttentionItem{
		Severity: wire.SeverityCritical, Title: "No votes", Since: time.Now(), SinceUnknown: true,
	}
	o.Attention = wire.Attention{Total: 1, Items: []wire.AttentionItem{item}}
	require.Regexp(t, `(?s)^1 thing needs attention ✗ .*\nCRITICAL: No votes\n`, status())
}

func TestDescriptionsShowTheServersHealth(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKeys(t)
	key := cluster.Key(1).PublicKey().String()
	failing := wire.Health{
		State:       wire.HealthStateFailing,
		Reason:      "It is silent.",
		Since:       time.Unix(0, 0),
		MissingKeys: []string{key},
		Items: []wire.AttentionItem{
			{
				Severity: wire.SeverityCritical,
				Title:    "No votes",
				Text:     "None came.",
				Action:   "Look.",
				Command:  "kubectl logs x",
			},
		},
	}
	sh := withHealth(cluster,
		wire.ObjectHealth{Kind: wire.ObjectKindPod, Namespace: "default", Name: "validator-0", Health: failing},
		wire.ObjectHealth{Kind: wire.ObjectKindPod, Namespace: "default", Name: "late", Health: failing},
		wire.ObjectHealth{Kind: wire.ObjectKindKey, Name: key, Health: failing},
		wire.ObjectHealth{Kind: wire.ObjectKindPool, Name: "default", Health: failing})
	for _, object := range []string{"pod validator-0", "pod/default/late", "key " + key, "pool default"} {
		require.Regexp(t,
			`(?s)health +Failing since 1970-01-01T00:00:00Z\nreason `+
				`+It is silent\.\nmisses duties +`+key+`\n`+
				`critical +No votes\. None came\. Look\.\n`+
				`command +kubectl logs x\n.*##__>.*# done  _ missed  > running\n`,
			sh.prints(t, "describe "+object), object)
	}
	described := sh.prints(t, "describe pod validator-0")
	health, _, hasKeys := strings.Cut(described, sh.prints(t, "assignments validator-0"))
	require.True(t, hasKeys, described)
	require.Contains(t, health, "Failing since", "the health comes before the keys")
	require.Contains(t, described, "validator-0 began to attest")
	sh.rejects(t, "describe pod typo", ExitFailure, `pod "typo" not found`)
}

// withPausedPod returns a cluster in which the pod a is paused, and the pods b and keystores are
// not.
func withPausedPod(t *testing.T) *clienttest.Cluster {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	for _, pod := range []string{"a", "b"} {
		got := at(cluster).run(t, allocateArgs(filepath.Join(t.TempDir(), pod), pod, "1", "teku", "--remote-signer")...)
		require.Zero(t, got.code, got.err)
	}
	giveKeys(t, cluster, "keystores", 1)
	at(cluster).prints(t, "pause --pod a --reason disk-swap")
	return cluster
}

func TestDescribePodNamesItsPause(t *testing.T) {
	t.Parallel()
	sh := at(withPausedPod(t))
	require.Regexp(t, `\npaused +pod default/a, since .*: disk-swap`, sh.prints(t, "describe pod a"))
	require.NotContains(t, sh.prints(t, "describe pod b"), "disk-swap")
	sh.prints(t, "pause --reason moved seed:1")
	require.Regexp(t, `\npaused +key 0x.*: moved`, sh.prints(t, "describe pod b"))
	require.NotContains(t, sh.prints(t, "describe pod a"), "moved")
	sh.run(t, "pause", "--all", "--reason", "fork")
	require.Regexp(t, `\npaused +all.*: fork`, sh.prints(t, "describe pod b"))
	require.NotContains(t, sh.prints(t, "describe pod keystores"), "\npaused ")
}

func TestDescribeWorksIfItsAdviceFails(t *testing.T) {
	t.Parallel()
	hang := func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		<-r.Context().Done()
		return true
	}
	for wantText, answer := range map[string]func(int, http.ResponseWriter, *http.Request) bool{
		"not for you":                refuse(http.StatusForbidden, "forbidden", "not for you"),
		"no server answered in time": hang,
	} {
		t.Run(wantText, func(t *testing.T) {
			t.Parallel()
			porttest.InVirtualTime(t, func(t *testing.T) {
				cluster := withPausedPod(t)
				cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
					return slices.Contains([]string{"/v1/health", "/v1/epochs", "/v1/activity"}, r.URL.Path) &&
						answer(node, w, r)
				}
				sh := at(cluster)
				sh.columns = 200
				for line, want := range map[string]string{
					"describe pod a":        "disk-swap",
					"describe key seed:0":   "disk-swap",
					"describe pool default": "payer",
					"get pods":              "keystores",
				} {
					began := time.Now()
					printed := sh.prints(t, line)
					require.Contains(t, printed, want, line)
					require.Regexp(t, `(?s)Not known.*`+wantText, printed, line)
					require.Less(t, time.Since(began), 6*time.Second, line)
				}
			})
		})
	}
}

func TestPipesGetHealthOnlyFromDescribe(t *testing.T) {
	t.Parallel()
	pipe := at(clusterWithKeys(t))
	terminal := pipe
	terminal.columns = 200
	const health = `(?m)^health |HEALTH`
	for _, line := range []string{"get key seed:0", "keys show seed:0", "get pool default", "pools get default"} {
		require.NotRegexp(t, health, pipe.prints(t, line), line)
		require.Regexp(t, health, terminal.prints(t, line), line)
	}
	for _, line := range []string{"describe key seed:0", "keys describe seed:0", "describe pool/default"} {
		require.Regexp(t, health, pipe.prints(t, line), line)
	}
	require.Regexp(t, `\S\n\nEvents \(ordinal(?s:.*)Keys assigned`, pipe.prints(t, "keys show seed:0"))
	require.Regexp(t, `\nmaximum keys .*\n$`, pipe.prints(t, "pools get default"))
	described := pipe.prints(t, "describe key seed:0")
	require.Regexp(t, `default/validator-1 got 2 keys`, described)
	require.NotContains(t, described, "Keys assigned")
}

func TestGetPodsShowsNoHealthForForeignPods(t *testing.T) {
	t.Parallel()
	sh := withHealth(clusterWithKeys(t), podHealth("validator-0", wire.HealthStateWorking))
	require.Contains(t, sh.prints(t, "get pods"), "validator-1", "a pipe gets the assignments")
	sh.columns = 200
	listed := sh.prints(t, "get pods")
	require.Regexp(t, `(?s)validator-0.*\n1 pod;`, listed)
	require.NotRegexp(t, "validator-1|not allowed to see", listed)
	require.Contains(t, sh.prints(t, "get pod validator-1"), "You are not allowed to see")
	described := sh.prints(t, "describe pod validator-1")
	require.Contains(t, described, "You are not allowed to see the health and events of default/validator-1")
	require.NotRegexp(t, "Not known|recent events|Latest events", described)
	require.NotContains(t, sh.prints(t, "describe pod validator-0"), "not allowed to see")
}
