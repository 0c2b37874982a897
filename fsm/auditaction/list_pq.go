package auditaction

// These actions concern post-quantum keys. The object of each is the validator's BLS public key,
// except that PQObserve has none.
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
)
