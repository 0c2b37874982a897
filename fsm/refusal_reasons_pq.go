package fsm

// These are the reasons about post-quantum keys. The rules of refusal_reasons.go apply.
var (
	refusePQAccountTaken   = reason3(WrongState, "pq-account-taken", "key account generation", "")
	refusePQAccountWrong   = reason3(Invalid, "pq-account-wrong", "key account expected", "")
	refusePQCountInvalid   = reason2(Invalid, "pq-count-invalid", "count most", "")
	refusePQInvalid        = reason1(Invalid, "pq-invalid", "key", "")
	refusePQKeyInUse       = reason1(WrongState, "pq-key-in-use", "key", "")
	refusePQKeyMissing     = reason1(WrongState, "pq-key-missing", "key", "")
	refusePQKeyOfOther     = reason2(WrongState, "pq-key-of-other", "key other", "")
	refusePQKeyUnassigned  = reason1(NotFound, "pq-key-unassigned", "public-key", "")
	refusePQLeavesUsed     = reason1(WrongState, "pq-leaves-used", "key", "")
	refusePQLogsUnread     = reason0(WrongState, "pq-logs-unread", "", "")
	refusePQNotOwner       = reason2(WrongState, "pq-not-owner", "key account", "")
	refusePQOwnerDiffers   = reason2(WrongState, "pq-owner-differs", "key target", "")
	refusePQOwnerMissing   = reason1(WrongState, "pq-owner-missing", "key", "")
	refusePQPoolDiffers    = reason2(WrongState, "pq-pool-differs", "key target", "")
	refusePQReplaces       = reason1(WrongState, "pq-replaces", "key", "")
	refusePQSeedUnexported = reason1(WrongState, "pq-seed-unexported", "key", "")
	refusePQSentAlready    = reason1(WrongState, "pq-sent-already", "key", "")
	refusePQTargetHasNoKey = reason2(WrongState, "pq-target-has-no-key", "key target", "")
	refusePQTreesDiffer    = reason1(WrongState, "pq-trees-differ", "key", "")
)
