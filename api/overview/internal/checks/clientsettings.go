package checks

import (
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer"
)

var (
	BuildersNotSet = &Kind{
		Code: "builders-not-set", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: "prepare-for-a-fork",
		When: "a pod's validator client cannot take its pool's [builders](../validators/pools.md#builders) " +
			"from the proxy, or has refused them for a minute",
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
			items = append(items, it)
		}
	}
	for _, n := range f.ClientNotes() {
		if n.BuildersError != "" {
			addOnce(buildersItem(n))
		}
		if n.SettingsError != "" {
			addOnce(refusedSettingItem(n))
		}
	}
	return items
}

func buildersItem(n signer.ClientNote) Item {
	it := podItem(BuildersNotSet, &fsmpb.Pod{Namespace: n.Namespace, Name: n.Pod}, time.Time{})
	it.Title = it.Object + " lacks the builders of pool " + n.Pool
	it.Text = withReason("It keeps signing, but its blocks can earn less after the Gloas fork", n.BuildersError)
	if n.TakesOnlyOwnBuilders() {
		// Further attempts cannot succeed, so there is no grace.
		it.Action = onlyOwnBuildersAdvice(n.Client)
		return it
	}
	it.Grace = clientSettingsGrace
	it.Action = "Change the setting that the client refuses. A cap above 0 needs " +
		"--allowDangerousTrustedPayments in Lodestar, and --allow-trusted-payments in Grandine. " +
		"If that does not help, do without the pool's list. " + ownBuildersAdvice(n.Client)
	return it
}

func refusedSettingItem(n signer.ClientNote) Item {
	it := podItem(SettingRefused, &fsmpb.Pod{Namespace: n.Namespace, Name: n.Pod}, time.Time{})
	it.Grace = clientSettingsGrace
	it.Title = it.Object + " refuses a setting of its pool"
	it.Text = withReason("Its signer-proxy cannot configure the validator client", n.SettingsError)
	it.Action = "Remove the value from the client's own proposer settings, or update the client. " +
		"Prysm 7.5.0 takes a gas limit without --enable-builder, which older releases can refuse."
	return it
}
