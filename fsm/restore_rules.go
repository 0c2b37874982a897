package fsm

// restorePolicy says what a restore does with a table, or with a field of a table's rows.
type restorePolicy int

const (
	// fromBackup data returns to its value in the backup.
	fromBackup restorePolicy = iota + 1
	// fromDiscarded data keeps its value in the running cluster.
	fromDiscarded
	// merged data combines both states, so that whatever stops signing or paying in either state
	// still stops it.
	merged
	// madeSafe data comes from the backup, and is changed because the cluster may have used it
	// after the backup was made.
	madeSafe
	// dropped data is taken from neither state.
	dropped
)

// restoreRule declares what [restoreTxn.rewind] does with a table's rows. If their fields have
// different policies, it lists the names of all fields.
//
// A fact about the outside world must be merged, because a fact that a restore forgets no longer
// forbids anything. Tests require a rule for every table and field, and compare each restore in
// their simulation with the rules. The fields that an operator sets also declare their
// [fsmpb.Side].
type restoreRule struct {
	rows   restorePolicy
	fields map[restorePolicy]string
}
