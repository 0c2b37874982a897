package signerproxy

import (
	"encoding/hex"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// newConfiguredLoader returns a loader whose pool has all settings. It has not run yet.
func newConfiguredLoader(t *testing.T, keys ...string) *steppedLoader {
	t.Helper()
	l := newSteppedLoader(t, keys...)
	l.share.FeeRecipient = "0xfee"
	l.share.GasLimit = 60
	l.share.Graffiti = "hello"
	return l
}

// requireSettings checks that the client is up, and uses these values for all keys of the share.
func (l *steppedLoader) requireSettings(values ...string) {
	l.t.Helper()
	require.NoError(l.t, l.clientFault.err)
	for _, key := range l.share.Keys {
		got := []string{l.client.value(key, feeRecipient), l.client.value(key, gasLimit), l.client.value(key, graffiti)}
		got[graffiti] = strings.TrimRight(got[graffiti], "\x00")
		require.Equal(l.t, values, got, key)
	}
}

func TestOnlyTheChangedSettingIsWritten(t *testing.T) {
	t.Parallel()
	l := newConfiguredLoader(t, "0xa", "0xb")
	l.steps(1)
	l.requireSettings("0xfee", "60", "hello")
	l.share.GasLimit = 70
	require.Equal(t, []string{"set 0xa gas limit", "set 0xb gas limit"}, l.steps(100))
	l.requireSettings("0xfee", "70", "hello")
}

func TestSettingsOfAnAddedKeyAreWrittenOnce(t *testing.T) {
	t.Parallel()
	l := newConfiguredLoader(t, "0xa")
	l.client.defaults = [settingCount]string{"0xfee", "60", "hello"}
	require.Equal(t, []string{"add [0xa]", "set 0xa fee recipient", "set 0xa gas limit", "set 0xa graffiti"},
		l.steps(100))
	l.restartProxy("lido")
	l.client.failCalls(errClientSilent, "set ")
	l.steps(1)
	require.ErrorIs(t, l.clientFault.err, errClientSilent)
	l.client.fail = nil
	require.ElementsMatch(t, []string{"set 0xa fee recipient", "set 0xa graffiti"}, l.steps(100))
}

func TestSettingsAreRewrittenAfterARefusedRegistration(t *testing.T) {
	t.Parallel()
	l := newConfiguredLoader(t, "0xa", "0xb")
	l.steps(1)
	for _, kind := range []string{registrationType, preferencesType} {
		for range 3 {
			l.recordRequest(clientRequest{key: "0xa", kind: kind, refused: true})
			l.recordRequest(clientRequest{key: "0xb", kind: kind})
			l.recordRequest(clientRequest{key: "0xb", kind: attestationType, refused: true})
			l.recordRequest(clientRequest{key: "0xc", kind: kind, refused: true})
		}
		l.client.rules.allowPosts("0xa")
		require.Equal(t, []string{"set 0xa fee recipient", "set 0xa gas limit", "set 0xa graffiti"}, l.steps(100))
	}
}

func TestFeeRecipientIsWrittenBeforeTheGraffiti(t *testing.T) {
	t.Parallel()
	l := newSteppedLoader(t, "0xa")
	l.client.defaults[feeRecipient] = "0xfee"
	l.share.FeeRecipient = "0xfee"
	l.share.Graffiti = "hello"
	l.steps(1)
	clear(l.client.values)
	require.Equal(t, []string{"set 0xa fee recipient", "set 0xa graffiti"}, l.steps(sampleEvery))
	l.share.Graffiti = "bye"
	require.Equal(t, []string{"set 0xa graffiti"}, l.steps(1))
}

func TestSettingsAreRestoredWithoutNeedlessWrites(t *testing.T) {
	t.Parallel()
	outage := func(l *steppedLoader) {
		l.client.failCalls(errClientSilent, "")
		l.steps(1)
		l.client.fail = nil
	}
	for name, c := range map[string]struct {
		event         func(*steppedLoader)
		steps, writes int
	}{
		"proxy restart":               {func(l *steppedLoader) { l.restartProxy("lido") }, 100, 6},
		"one failed request":          {outage, 100, 0},
		"restart that loses keys":     {func(l *steppedLoader) { l.client.keys = nil }, 1, 10},
		"restart that loses settings": {func(l *steppedLoader) { outage(l); clear(l.client.values) }, 1, 9},
		"quick restart that loses all": {
			func(l *steppedLoader) { l.client.keys = nil; clear(l.client.values) }, 1, 10,
		},
		"quick restart that loses settings": {func(l *steppedLoader) { clear(l.client.values) }, sampleEvery, 9},
		"another program": {
			func(l *steppedLoader) { l.client.values[keySetting{"0xc", gasLimit}] = "1" }, 3 * sampleEvery, 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newConfiguredLoader(t, "0xa", "0xb", "0xc")
			l.steps(1)
			c.event(l)
			require.Len(t, l.steps(c.steps), c.writes)
			l.requireSettings("0xfee", "60", "hello")
		})
	}
}

func TestSettingThatThePoolDropsIsDeleted(t *testing.T) {
	t.Parallel()
	l := newConfiguredLoader(t, "0xa", "0xb")
	l.client.defaults = [settingCount]string{"0xdefault", "45", ""}
	l.steps(1)
	l.share.Keys = []string{"0xa"}
	l.steps(1)
	l.share.FeeRecipient = ""
	l.share.GasLimit = 70
	l.share.Graffiti = ""
	l.steps(1)
	l.requireSettings("0xdefault", "70", "")

	l.share.GasLimit = 0
	l.client.failCalls(errClientRefuses, "delete")
	l.steps(1)
	l.client.fail = nil
	l.steps(maxRetryRounds)
	l.requireSettings("0xdefault", "45", "")

	// The client kept the first values of the key that was away.
	l.share.Keys = []string{"0xa", "0xb", "0xc"}
	l.steps(1)
	l.requireSettings("0xdefault", "45", "")
	require.Empty(t, l.steps(100))
}

func TestOperatorsOwnSettingsAreNotDeleted(t *testing.T) {
	t.Parallel()
	l := newSteppedLoader(t, "0xa")
	l.client.values[keySetting{"0xa", feeRecipient}] = "0xown"
	l.client.values[keySetting{"0xb", graffiti}] = "own"
	l.share.Graffiti = "hello"
	l.steps(1)
	l.share.Graffiti = ""
	l.share.Keys = []string{"0xa", "0xb"}
	require.Equal(t, []string{"add [0xb]", "delete 0xa graffiti"}, l.steps(100))
}

func TestSettingIsNotDeletedUntilItsReadIsAnswered(t *testing.T) {
	t.Parallel()
	l := newConfiguredLoader(t, "0xa")
	l.client.values[keySetting{"0xb", feeRecipient}] = "0xown"
	l.steps(1)
	l.share.FeeRecipient = ""
	l.share.Keys = []string{"0xa", "0xb"}
	l.client.failCalls(errClientSilent, "get ")
	l.steps(3)
	l.client.fail = nil
	l.steps(maxRetryRounds)
	require.Empty(t, l.client.value("0xa", feeRecipient))
	require.Equal(t, "0xown", l.client.value("0xb", feeRecipient))
}

func TestFeeRecipientFromTheClientsFile(t *testing.T) {
	t.Parallel()
	for name, refused := range map[string][]string{"writes are refused": {"set "}, "writes have no effect": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newConfiguredLoader(t, "0xa", "0xb")
			l.client.failCalls(errClientRefuses, refused...)
			l.client.fixed[keySetting{"0xa", feeRecipient}] = "0xFEE"
			l.client.fixed[keySetting{"0xb", feeRecipient}] = "0xother"
			for range 20 {
				l.steps(1)
				require.Regexp(t, `set the fee recipient to "0xfee".*"0xother"`, l.notReadyForClient())
			}
			l.client.fixed[keySetting{"0xb", feeRecipient}] = "0xFee"
			l.steps(1)
			require.Empty(t, l.notReadyForClient())
		})
	}
}

func (l *steppedLoader) notReadyForClient() string {
	l.answerFault.err = nil
	l.share.Ready = true
	return l.notReady()
}

func TestRefusedSettingsWarnAndAreRetriedRarely(t *testing.T) {
	t.Parallel()
	l := newConfiguredLoader(t, numberedKeys(maxKeysPerRound+50)...)
	l.client.failCalls(&statusError{http.StatusNotFound, "no such route"}, "gas limit", "graffiti")
	l.steps(1)
	l.requireSettings("0xfee", "", "")
	require.Less(t, len(l.steps(4*maxRetryRounds)), 25)
	require.Equal(t, 1, strings.Count(l.logged.String(), "graffiti update"))

	l.client.fail = nil
	require.Len(t, l.steps(maxRetryRounds), 2*len(l.share.Keys))
	l.requireSettings("0xfee", "60", "hello")
}

func TestKeyThatAlwaysFailsDelaysNoOther(t *testing.T) {
	t.Parallel()
	keys := numberedKeys(20)
	l := newConfiguredLoader(t, keys...)
	l.client.failCalls(errClientRefuses, "gas limit")
	l.steps(200)
	l.share.Keys = append(slices.Clone(keys), "0xa")
	l.round(t.Context())
	l.client.failCalls(errClientRefuses, "set 0x0")
	l.steps(1)
	require.Equal(t, "60", l.client.value("0xa", gasLimit))
}

func TestSilentClientIsNotAskedForEveryKey(t *testing.T) {
	t.Parallel()
	l := newConfiguredLoader(t, numberedKeys(20)...)
	l.client.failCalls(errClientSilent, "get ", "set ")
	require.Equal(t, []string{"set 0x000 fee recipient", "set 0x000 gas limit", "set 0x000 graffiti"}, l.steps(1)[1:])
	require.ErrorIs(t, l.clientFault.err, errClientSilent)
	l.client.fail = nil
	l.steps(2)
	l.requireSettings("0xfee", "60", "hello")
}

func TestClientThatReturnsNoSettingsIsWrittenOnce(t *testing.T) {
	t.Parallel()
	l := newConfiguredLoader(t, "0xa")
	l.client.failCalls(errClientRefuses, "get ")
	require.Equal(t, []string{"add [0xa]", "set 0xa fee recipient", "set 0xa gas limit", "set 0xa graffiti"},
		l.steps(100))
	l.requireSettings("0xfee", "60", "hello")
}

func TestGraffitiAsClientsReturnIt(t *testing.T) {
	t.Parallel()
	padded := "hello " + strings.Repeat("\x00", 26)
	for _, returned := range []string{"hello ", "hello", padded, "0x" + hex.EncodeToString([]byte(padded))} {
		require.True(t, graffiti.equal(returned, "hello "), returned)
	}
	require.False(t, graffiti.equal("Hello", "hello"))
}

func TestGraffitiIsPaddedUnlessTheClientRejectsThat(t *testing.T) {
	t.Parallel()
	l := newConfiguredLoader(t, "0xa")
	l.client.values[keySetting{"0xa", graffiti}] = "hello" // An earlier proxy wrote this.
	l.client.keys = []remoteKey{{"0xa", l.SignerURL}}
	l.steps(1)
	require.Equal(t, "hello"+strings.Repeat("\x00", 27), l.client.value("0xa", graffiti))

	l.share.Graffiti = "bye"
	l.client.fail = func(call string) error {
		if call == "set 0xa graffiti" {
			l.client.fail = nil
			return &statusError{http.StatusBadRequest, "control character"}
		}
		return nil
	}
	l.steps(1)
	require.Equal(t, "bye", l.client.value("0xa", graffiti))
}

func TestEveryRefusedSettingIsReportedUntilItIsAccepted(t *testing.T) {
	t.Parallel()
	for refused := range settingCount {
		l := newConfiguredLoader(t, "0xa")
		l.share.BuilderConfig = poolBuilders
		reported := func() string {
			findings := l.nextReport().Client
			return findings.BuildersError + findings.SettingsError
		}
		l.client.failCalls(errClientRefuses, refused.String())
		l.steps(3)
		require.Equal(t, 1, strings.Count(reported(), "set the "+refused.String()), refused)
		l.client.fail = nil
		l.steps(maxRetryRounds)
		require.Empty(t, reported(), refused)
	}
}

func TestRefusalsEndWithTheSettingOrTheClient(t *testing.T) {
	t.Parallel()
	l := newConfiguredLoader(t, "0xa")
	l.client.failCalls(&statusError{http.StatusNotImplemented, "not here"}, "gas limit", "graffiti")
	l.steps(3)
	require.Regexp(t, "^set the gas limit.*not here; set the graffiti.*not here$", l.nextReport().Client.SettingsError)
	l.share.GasLimit = 0
	l.steps(1)
	require.Regexp(t, "^set the graffiti", l.nextReport().Client.SettingsError)
	l.client.failCalls(errClientSilent, "")
	l.steps(1)
	require.Empty(t, l.nextReport().Client.SettingsError)
}

func TestRefusedDeletionIsReported(t *testing.T) {
	t.Parallel()
	l := newConfiguredLoader(t, "0xa")
	l.steps(1)
	l.share.GasLimit = 0
	l.client.failCalls(errClientRefuses, "delete")
	l.steps(1)
	require.Contains(t, l.nextReport().Client.SettingsError, "delete the gas limit")
}
