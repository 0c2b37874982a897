package audit

import (
	"strconv"
	"strings"
)

// Holder is the part of a detail that identifies an allocation. The record's object is the pod's
// namespace and name.
type Holder struct {
	UID   string
	Fence uint64
	// Remote is true if the pod uses the remote signer, and so has no keystores.
	Remote bool
}

const (
	uidPrefix    = ", UID "
	fencePrefix  = ", fence "
	remoteSuffix = ", remote signer"
)

// String returns the stored form, which follows other text.
func (h Holder) String() string {
	text := uidPrefix + h.UID + fencePrefix + strconv.FormatUint(h.Fence, 10)
	if h.Remote {
		text += remoteSuffix
	}
	return text
}

// ParseHolder finds the result of [Holder.String] in a detail. It takes the last match, because a
// caller's name can come earlier in the detail and could imitate that form.
func ParseHolder(detail string) (_ Holder, ok bool) {
	at := strings.LastIndex(detail, uidPrefix)
	if at < 0 {
		return Holder{}, false
	}
	uid, rest, _ := strings.Cut(detail[at+len(uidPrefix):], fencePrefix)
	afterFence := strings.TrimLeft(rest, "0123456789")
	fence, err := strconv.ParseUint(strings.TrimSuffix(rest, afterFence), 10, 64)
	if err != nil {
		return Holder{}, false
	}
	return Holder{UID: uid, Fence: fence, Remote: strings.HasPrefix(afterFence, remoteSuffix)}, true
}
