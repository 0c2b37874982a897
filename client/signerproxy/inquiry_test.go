package signerproxy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
)

// TestInquiryChoosesTheNextStep runs the scripts in testdata/inquiry. The command "next" prints the
// step that follows, and takes the flags "no-time" and "memory-checked". Its input has one line for
// each node, replies first and in their order:
//
//	KIND [CLUSTER]      the node has replied; KIND is the name of a replyKind
//	expected            it was asked just now
//	silent              it was asked long ago
//	unasked [CLUSTER]
//
// The cluster "own" is the pod's, any other name is another cluster, and without one it is unknown.
func TestInquiryChoosesTheNextStep(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata/inquiry", func(t *testing.T, path string) {
		t.Helper()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			t.Helper()
			require.Equal(t, "next", d.Cmd, d.Pos)
			return describeStep(nextStep(progressIn(t, d)))
		})
	})
}

var kindsByName = map[string]replyKind{
	"noAnswer":      noAnswer,
	"stillChecking": stillChecking,
	"nodeFailure":   nodeFailure,
	"skipped":       skipped,
	"notKeysteward": notKeysteward,
	"tokenRefused":  tokenRefused,
	"localRefusal":  localRefusal,
	"emptyList":     emptyList,
	"finalRefusal":  finalRefusal,
	"plainResult":   plainResult,
	"shareResult":   shareResult,
	"podResult":     podResult,
}

func progressIn(t *testing.T, d *datadriven.TestData) inquiryProgress {
	t.Helper()
	p := inquiryProgress{hasTime: !d.HasArg("no-time"), memoryChecked: d.HasArg("memory-checked")}
	known := nodeClusters{ownID: "own"}
	for line := range strings.Lines(d.Input) {
		p.nodes++
		word, cluster, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch word {
		case "unasked":
			if p.unasked == 0 {
				p.nextCluster = cluster
			}
			p.unasked++
		case "expected":
			p.expectsAnswer = true
			p.pending++
		case "silent":
			p.pending++
		default:
			require.Contains(t, kindsByName, word, d.Pos)
			r := reply{node: int64(p.nodes), kind: kindsByName[word], cluster: cluster, origin: known.originOf(cluster)}
			p.replies = append(p.replies, r)
		}
	}
	return p
}

func describeStep(s step) string {
	text := map[action]string{
		returnDecision:     "return the decision",
		askAgain:           "ask again",
		returnIfRemembered: "return if remembered",
		waitForReply:       "wait",
		skipNext:           "skip the next node",
		askNext:            "ask the next node",
		returnAndRemember:  "return and remember",
		returnFallback:     "return",
		fail:               "fail",
	}[s.action]
	if s.reply != nil {
		text += fmt.Sprintf(": line %d", s.reply.node)
	}
	if s.objection != nil {
		text += fmt.Sprintf(" (best objection: line %d)", s.objection.node)
	}
	return text
}

// TestInquiryEndsAtAFinalRefusal tries all pairs of earlier and later replies.
func TestInquiryEndsAtAFinalRefusal(t *testing.T) {
	t.Parallel()
	origins := []clusterRelation{otherCluster, unknownCluster, ownCluster}
	for name, between := range kindsByName {
		for _, then := range origins {
			for _, now := range origins {
				replies := []reply{
					{node: 1, kind: finalRefusal, cluster: "a", origin: then},
					{node: 2, kind: between, cluster: "a", origin: now},
					{node: 3, kind: podResult, cluster: "a", origin: now},
				}
				next := nextStep(inquiryProgress{replies: replies, nodes: 3, hasTime: true})
				require.NotNil(t, next.reply, "after %s, with origins %d and %d", name, then, now)
				require.Contains(t, []replyKind{finalRefusal, nodeFailure}, next.reply.kind,
					"after %s, with origins %d and %d", name, then, now)
			}
		}
	}
}
