package overview

import (
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer"
)

// clientSettingsGrace lets a proxy finish its first attempts to apply a pool's settings.
const clientSettingsGrace = time.Minute

// settingItems names the pods whose validator client lacks settings of their pool.
func (ov *fullOverview) settingItems() (items []item) {
	named := make(map[itemKey]bool)
	addOnce := func(it item) {
		if key := (itemKey{kind: it.kind, object: it.object}); !named[key] {
			named[key] = true
			it.grace = clientSettingsGrace
			items = append(items, it)
		}
	}
	for _, n := range ov.clientNotes() {
		if n.BuildersError != "" {
			addOnce(ov.buildersItem(n))
		}
		if n.SettingsError != "" {
			addOnce(refusedSettingItem(n))
		}
	}
	return items
}

func (ov *fullOverview) buildersItem(n signer.ClientNote) item {
	it := podItem(attention.BuildersNotSet, &fsmpb.Pod{Namespace: n.Namespace, Name: n.Pod}, time.Time{})
	if n.LacksBuilderConfig && ov.isGloasNear() {
		it.summedUpFor = func(c *access.Caller) bool { return !c.Limited() }
	}
	it.title = it.object + " lacks the builders of pool " + n.Pool
	it.text = withReason("It keeps signing, but from Gloas on its blocks can earn less", n.BuildersError)
	it.action = "Update its validator client and its signer-proxy, or change what the client refuses. " +
		"Lodestar refuses all builders if one has a cap above 0, unless it runs with --allowDangerousTrustedPayments."
	return it
}

func refusedSettingItem(n signer.ClientNote) item {
	it := podItem(attention.SettingRefused, &fsmpb.Pod{Namespace: n.Namespace, Name: n.Pod}, time.Time{})
	it.title = it.object + " refuses a setting of its pool"
	it.text = withReason("Its signer-proxy cannot configure the validator client", n.SettingsError)
	it.action = "Remove the value from the client's own proposer settings, or update the client. " +
		"Prysm refuses a gas limit without --enable-builder: if you use no builders, remove gasLimit from the pool."
	return it
}
