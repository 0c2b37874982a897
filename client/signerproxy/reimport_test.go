package signerproxy

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

// attestingLoader runs a loader in virtual time, with epochs of eight slots.
type attestingLoader struct {
	*steppedLoader

	next int64
	name string
	// attesters has the key that attests in each slot of an epoch. syncing signs a sync message in
	// every slot.
	attesters [8]string
	syncing   string
}

func newAttestingLoader(t *testing.T) *attestingLoader {
	t.Helper()
	l := &attestingLoader{steppedLoader: newConfiguredLoader(t, "0xa", "0xb", "0xc"), name: tekuName}
	l.share.SlotsPerEpoch = 8
	l.attesters = [8]string{2: "0xa", 3: "0xb", 5: "0xc"}
	l.steps(1)
	return l
}

// runTo runs all slots before the given one. It returns the keys that were added and removed, with
// the slots.
func (l *attestingLoader) runTo(end int64) (changes []string) {
	for ; l.next < end; l.next++ {
		for second := range 12 {
			if second == 4 {
				l.recordRequest(clientRequest{
					key:    l.attesters[l.next%8],
					kind:   attestationType,
					slot:   l.next,
					served: true,
					client: l.name,
				})
				l.recordRequest(clientRequest{key: l.syncing, kind: syncMessageType, served: true, client: l.name})
			}
			for _, call := range l.steps(1) {
				if !strings.HasPrefix(call, "set") {
					changes = append(changes, fmt.Sprint(l.next, " ", call))
				}
			}
			time.Sleep(time.Second) //nolint:forbidigo // the time is virtual
		}
	}
	return changes
}

func TestTekuGetsOneSecondImport(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		l := newAttestingLoader(t)
		l.runTo(20)
		l.share.Keys = []string{"0xa", "0xb", "0xc", "0xd"}
		require.Equal(t, []string{"20 add [0xd]"}, l.runTo(27))

		<-l.reportNow
		l.client.fail = func(call string) error {
			if call == "remove [0xb]" {
				delete(l.client.values, keySetting{"0xb", feeRecipient})
			}
			return nil
		}
		require.Equal(t, []string{"27 remove [0xb]", "27 add [0xb]"}, l.runTo(28))
		l.requireSettings("0xfee", "60", "hello")
		require.Empty(t, l.runTo(80))
		require.Empty(t, l.reportNow, "the loaded keys never changed")
	})
}

func TestSecondImportAvoidsDuties(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prepare func(*attestingLoader)
		want    []string
	}{
		"spares other clients": {func(l *attestingLoader) { l.name = "" }, nil},
		"spares the sync committee": {
			func(l *attestingLoader) { l.syncing = "0xb" }, []string{"13 remove [0xc]", "13 add [0xc]"},
		},
		"waits an epoch for a key that attests early": {
			func(l *attestingLoader) { l.attesters = [8]string{0: "0xa"} }, []string{"16 remove [0xa]", "16 add [0xa]"},
		},
		"can use the last slot": {
			func(l *attestingLoader) { l.attesters = [8]string{7: "0xa"} }, []string{"15 remove [0xa]", "15 add [0xa]"},
		},
		"follows a restart of the proxy": {
			func(l *attestingLoader) { l.restartProxy("lido") }, []string{"11 remove [0xb]", "11 add [0xb]"},
		},
		"tries another key": {
			func(l *attestingLoader) { l.client.failCalls(errClientRefuses, "remove [0xb]") },
			[]string{"11 remove [0xb]", "13 remove [0xc]", "13 add [0xc]"},
		},
		"spares a client with doppelganger detection": {
			func(l *attestingLoader) {
				l.restartProxy("")
				l.client.keys = nil
				l.client.unlisted = true
				l.steps(1)
				l.client.unlisted = false
				l.steps(1)
			}, nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				l := newAttestingLoader(t)
				// The import was in slot 2.
				l.next = 2
				c.prepare(l)
				require.Equal(t, c.want, l.runTo(40))
			})
		})
	}
}

func TestKeyIsAddedAfterAFailedSecondImport(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		l := newAttestingLoader(t)
		l.client.failCalls(errClientRefuses, "add")
		l.runTo(4)
		require.Equal(t, []string{"0xa", "0xc"}, l.loaded)
		l.client.fail = nil
		require.Equal(t, []string{"4 add [0xb]"}, l.runTo(5))
	})
}

func TestTekuIsRecognizedByItsRequests(t *testing.T) {
	t.Parallel()
	p := newPod(t, "0xa", "0xb").start()
	p.awaitKeys("0xa", "0xb")
	p.awaitReadiness("200 ready")
	chosenAfter := func(agent, key, body string) string {
		p.reporter.mu.Lock()
		p.reporter.reimport.imported = time.Now().Add(-10*12*time.Second - time.Second)
		p.reporter.mu.Unlock()
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/api/v1/eth2/sign/"+key,
			strings.NewReader(body))
		r.Header.Set("User-Agent", agent)
		p.ServeHTTP(httptest.NewRecorder(), r)
		p.reporter.mu.Lock()
		defer p.reporter.mu.Unlock()
		return p.reporter.reimport.key
	}
	// Slot 35 is slot 3 of its epoch. Slot 32 would need an import that is 32 slots old.
	const attestation = `{"type":"ATTESTATION","attestation":{"slot":"35"}}`
	require.Empty(t, chosenAfter("Go-http-client/1.1", "0xa", attestation))
	require.Empty(t, chosenAfter("Java-http-client/21.0.4", "0xa", `{"type":"SYNC_COMMITTEE_MESSAGE"}`))
	require.Empty(t, chosenAfter("Java-http-client/21.0.4", "0xa", attestation))
	require.Equal(t, "0xb", chosenAfter("Java-http-client/21.0.4", "0xB", attestation))
}
