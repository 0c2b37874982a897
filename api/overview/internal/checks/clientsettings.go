package checks

import (
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer"
)

var (
	BuildersNotSet = &Kind{
		Code: "builders-not-set", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: "prepare-for-a-fork",
		When: "for a minute, a pod's validator client has not accepted its pool's " +
			"[builders](../validators/pools.md#builders)",
	}
	SettingRefused = &Kind{
		Code: "setting-refused", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: remedyTable,
		When: "for a minute, a pod's validator client has refused another " +
			"[setting of its pool](../validators/shared-pools.md#what-the-proxy-does), or the removal of one",
	}
)

// clientSettingsGrace lets a proxy finish its first attempts to apply a pool's settings.
const clientSettingsGrace = time.Minute

var clientSettings = Check{Kinds: []*Kind{BuildersNotSet, SettingRefused}, Find: settingItems}

// settingItems names the pods whose validator client lacks settings of their pool.
func settingItems(f *facts.Facts) (items []Item) {
	named := make(map[itemID]bool)
	addOnce := func(it Item) {
		if key := (itemID{kind: it.Kind, object: it.Object}); !named[key] {
			named[key] = true
			it.Grace = clientSettingsGrace
			items = append(items, it)
		}
	}
	for _, n := range f.ClientNotes() {
		if n.BuildersError != "" {
			addOnce(buildersItem(f, n))
		}
		if n.SettingsError != "" {
			addOnce(refusedSettingItem(n))
		}
	}
	return items
}

func buildersItem(f *facts.Facts, n signer.ClientNote) Item {
	it := podItem(BuildersNotSet, &fsmpb.Pod{Namespace: n.Namespace, Name: n.Pod}, time.Time{})
	if n.LacksBuilderConfig && f.IsGloasNear() {
		it.SummedUpIn = new(scope.Cluster()) // The item about the fork names the pod.
	}
	it.Title = it.Object + " lacks the builders of pool " + n.Pool
	it.Text = withReason("It keeps signing, but its blocks can earn less after the Gloas fork", n.BuildersError)
	it.Action = "Update its validator client and its signer-proxy, or change the setting that the client refuses. " +
		"Lodestar refuses all builders if one has a cap above 0, " +
		"unless it runs with --allowDangerousTrustedPayments."
	return it
}

func refusedSettingItem(n signer.ClientNote) Item {
	it := podItem(SettingRefused, &fsmpb.Pod{Namespace: n.Namespace, Name: n.Pod}, time.Time{})
	it.Title = it.Object + " refuses a setting of its pool"
	it.Text = withReason("Its signer-proxy cannot configure the validator client", n.SettingsError)
	it.Action = "Remove the value from the client's own proposer settings, or update the client. " +
		"Prysm refuses a gas limit without --enable-builder: if you use no builders, remove gasLimit from the pool."
	return it
}
