// Package conditions decides whether an operation on a key is allowed, needs a warning, must be
// forced or is refused. The decision depends on the key's conditions, such as being quarantined or
// slashed. facts.go lists the conditions of a key, table.go has the decisions, and sentences.go has
// the messages.
//
// The state machine checks exports, imports, moves, retirements and erasures again, because only
// its checks are free of races. Rules about amounts and withdrawal credentials are in package
// stake.
package conditions

// Operation ends, moves or enlarges a stake, or moves or erases a key.
type Operation int

// These are the columns of the table.
const (
	// Exit is a voluntary exit. A refusal applies only to submitting the exit, not to signing it,
	// because a signed exit can be submitted later.
	Exit Operation = iota
	// ExitRequest is an exit by a transaction of the withdrawal address.
	ExitRequest
	TopUp
	Withdrawal
	Compounding
	// Source and Target are the two sides of a consolidation.
	Source
	Target
	Export
	Import
	Move
	Retire
	// Erase removes the secret of an imported key. It is forced by the confirmation that the
	// exported keystore was opened.
	Erase
	operationCount
)

// Decision is a cell of the table. Its values are part of the API.
type Decision string

// These are the decisions.
const (
	Allow Decision = "allow"
	Warn  Decision = "warn"
	// Force refuses the operation unless it is forced, and then warns.
	Force  Decision = "force"
	Refuse Decision = "refuse"
)

// condition is a row of the table. sentences.go says what each condition means.
type condition int

// Findings are reported in this order, so the first refusal is the most fundamental one.
const (
	restoreOpen condition = iota
	erased
	exported
	foreign
	retired
	retiredAdopted
	ending
	slashed
	inactive
	exitRequested
	recent
	withdrawing
	active
	exitSubmitted
	incoming
	incomingUnknown
	withdrawalsUnknown
	izarTarget
	izarSource
	izarSplit
	offered
	depositing
	imported
	inKeystore
	withSigner
	shared
	quarantined
	runsElsewhere
	inFormerPod
	blockedByRestore
	paused
	podFollows
	podFollowsIntoShared
	podLoses
	leavesPause
	entersPause
	otherOwner
	ownerUnchecked
	derived
	onlyCopy
	onlyCopyRetired
	seedUnexported
	copyUnconfirmed
	exitAwaited
	postQuantum
	leavesUnknown
	conditionCount
)

// The short names keep the columns of the table aligned.
const (
	pass = Allow
	warn = Warn
	flag = Force
	deny = Refuse
)

var table = [conditionCount][operationCount]Decision{
	//                     exit  req.  top   with. comp. src.  targ. exp.  imp.  move  ret.  erase
	restoreOpen:          {pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, deny},
	erased:               {deny, pass, pass, pass, pass, pass, pass, deny, pass, pass, pass, pass},
	exported:             {warn, warn, deny, warn, warn, warn, deny, warn, pass, pass, pass, pass},
	foreign:              {warn, warn, deny, warn, warn, warn, deny, deny, pass, pass, pass, pass},
	retired:              {pass, pass, deny, pass, pass, pass, deny, deny, pass, pass, pass, pass},
	retiredAdopted:       {warn, warn, pass, warn, warn, warn, pass, pass, pass, pass, pass, pass},
	ending:               {deny, deny, deny, deny, deny, deny, deny, warn, warn, pass, pass, pass},
	slashed:              {deny, deny, deny, deny, deny, deny, deny, warn, warn, pass, pass, pass},
	inactive:             {deny, deny, pass, deny, deny, deny, deny, pass, pass, pass, warn, pass},
	exitRequested:        {warn, deny, warn, deny, deny, deny, deny, warn, warn, warn, warn, pass},
	recent:               {deny, deny, pass, deny, pass, deny, pass, pass, pass, pass, pass, pass},
	withdrawing:          {deny, deny, pass, pass, pass, deny, pass, pass, pass, pass, pass, pass},
	active:               {pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, warn, pass},
	exitSubmitted:        {warn, warn, warn, warn, warn, warn, warn, warn, warn, warn, warn, pass},
	incoming:             {warn, warn, pass, pass, pass, warn, pass, pass, pass, pass, pass, pass},
	incomingUnknown:      {warn, warn, warn, pass, pass, warn, warn, pass, pass, pass, pass, pass},
	withdrawalsUnknown:   {warn, warn, pass, warn, pass, warn, pass, pass, pass, pass, pass, pass},
	izarTarget:           {warn, warn, warn, pass, pass, warn, warn, warn, pass, pass, warn, pass},
	izarSource:           {pass, pass, warn, pass, pass, pass, warn, warn, pass, pass, warn, pass},
	izarSplit:            {pass, pass, pass, pass, pass, pass, pass, pass, pass, warn, pass, pass},
	offered:              {pass, pass, pass, pass, pass, pass, pass, deny, pass, pass, warn, pass},
	depositing:           {pass, pass, pass, pass, pass, pass, pass, deny, pass, deny, flag, pass},
	imported:             {pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, flag, pass},
	inKeystore:           {pass, pass, pass, pass, pass, pass, pass, deny, pass, deny, flag, pass},
	withSigner:           {pass, pass, pass, pass, pass, pass, pass, flag, pass, pass, flag, pass},
	shared:               {pass, pass, pass, pass, pass, pass, pass, flag, pass, warn, flag, pass},
	quarantined:          {pass, pass, pass, pass, pass, pass, pass, warn, pass, pass, flag, pass},
	runsElsewhere:        {pass, pass, warn, pass, pass, warn, warn, warn, warn, pass, warn, pass},
	inFormerPod:          {pass, pass, warn, pass, pass, warn, warn, deny, warn, pass, warn, pass},
	blockedByRestore:     {warn, warn, warn, warn, warn, warn, warn, warn, warn, pass, pass, pass},
	paused:               {pass, pass, warn, pass, pass, pass, warn, warn, warn, pass, pass, pass},
	podFollows:           {pass, pass, pass, pass, pass, pass, pass, pass, pass, warn, pass, pass},
	podFollowsIntoShared: {pass, pass, pass, pass, pass, pass, pass, pass, pass, warn, pass, pass},
	podLoses:             {pass, pass, pass, pass, pass, pass, pass, pass, pass, warn, pass, pass},
	leavesPause:          {pass, pass, pass, pass, pass, pass, pass, pass, pass, warn, pass, pass},
	entersPause:          {pass, pass, pass, pass, pass, pass, pass, pass, pass, warn, pass, pass},
	otherOwner:           {pass, pass, pass, pass, pass, pass, pass, pass, warn, warn, pass, pass},
	ownerUnchecked:       {pass, pass, pass, pass, pass, pass, pass, pass, warn, warn, pass, pass},
	derived:              {pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, deny},
	onlyCopy:             {pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, deny},
	onlyCopyRetired:      {pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, deny},
	seedUnexported:       {pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, deny},
	copyUnconfirmed:      {pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, flag},
	exitAwaited:          {pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, pass, deny},
	postQuantum:          {pass, pass, pass, pass, pass, pass, pass, warn, pass, pass, pass, pass},
	leavesUnknown:        {pass, pass, pass, pass, pass, pass, pass, pass, warn, pass, pass, pass},
}

// NeedsIncoming reports whether the operation depends on the beacon chain's queues of deposits and
// consolidations.
func (op Operation) NeedsIncoming() bool { return table[incomingUnknown][op] != Allow }

// NeedsWithdrawals reports whether the operation depends on the beacon chain's queue of partial
// withdrawals.
func (op Operation) NeedsWithdrawals() bool { return table[withdrawalsUnknown][op] != Allow }
