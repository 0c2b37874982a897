package auditaction

// These actions concern post-quantum keys. The object of each is the validator's BLS public key,
// except that PQAllocate has a pod, and that the last three have none.
var (
	PQDisclose = declare("pq.disclose", Disclosure, Keys, KeyViewers,
		"Account seed disclosed", "The post-quantum account seed of key {object} was disclosed for building").
		forRow("The post-quantum account seeds of %d keys were disclosed for building")
	PQImport = declare("pq.import", Plain, Keys, KeyViewers,
		"Post-quantum key imported", "A post-quantum key was imported for key {object}").
		forRow("%d post-quantum keys were imported")
	PQExport = declare("pq.export", Disclosure, Keys, KeyViewers,
		"Post-quantum key exported", "The post-quantum key of key {object} was exported").
		forRow("%d post-quantum keys were exported")
	PQAllocate = declare("pq.allocate", Disclosure, Keys, PodViewers,
		"Post-quantum keystores disclosed", "The post-quantum keystores of pod {object} were disclosed")
	PQErase = declare("pq.erase", Plain, Keys, KeyViewers,
		"Account seed erased", "The imported post-quantum account seed of key {object} was erased").
		forRow("%d imported post-quantum account seeds were erased")
	PQStore = declare("pq.store", Plain, Keys, KeyViewers,
		"Post-quantum key stored", "The post-quantum key of key {object} was checked and stored").
		forRow("%d post-quantum keys were checked and stored")
	PQRequest = declare("pq.request", Plain, Keys, KeyViewers,
		"Post-quantum request issued", "A post-quantum request was issued for key {object}").
		forRow("%d post-quantum requests were issued")
	PQObserve = declare("pq.observe", Plain, Keys, UnlimitedCallers,
		"Post-quantum requests finalized", "The finalized beacon state has new post-quantum requests")
	IzarBegin = declare("pq.izar", Plain, Keys, UnlimitedCallers,
		"Izar has begun", "The beacon chain has begun the Izar fork")
	IzarRevoke = declare("pq.izar-revoked", Plain, Keys, UnlimitedCallers,
		"Izar has not begun", "No beacon node has the Izar fork any more")
)
