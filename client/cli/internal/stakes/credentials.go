package stakes

import "github.com/keysteward/keysteward/api/wire"

// Results of [KindOfCredentials].
const (
	KindCompounding = "0x02"
	KindUnknown     = "unknown"
)

// KindOfCredentials returns the first byte of the key's withdrawal credentials.
func KindOfCredentials(key wire.Key) string {
	if len(key.CurrentCredentials) < len(KindCompounding) {
		return KindUnknown
	}
	return key.CurrentCredentials[:len(KindCompounding)]
}
