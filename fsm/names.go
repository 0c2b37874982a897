package fsm

import (
	"encoding/hex"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// reserverOf returns the pod whose request reserves the key, or nil if the key is unreserved. The
// pod has no UID.
func reserverOf(k *fsmpb.Key) *fsmpb.Pod { return podNamed(k.GetReservedBy()) }

// podNamed returns the pod "namespace/name" without a UID, or nil for an empty name.
func podNamed(fullName string) *fsmpb.Pod {
	namespace, name, ok := strings.Cut(fullName, "/")
	if !ok {
		return nil
	}
	return &fsmpb.Pod{Namespace: namespace, Name: name}
}

// requestOf returns the request that reserves the key, or nil if the key is unreserved.
func (w *entryTxn) requestOf(k *fsmpb.Key) *fsmpb.Request {
	p := reserverOf(k)
	if p == nil {
		return nil
	}
	return w.request(p)
}

// maxName is the maximum length, in bytes, of a namespace, a pod name or a UID. In Kubernetes they
// have at most 63, 253 and 36 bytes.
const maxName = 253

// checkPod refuses a pod whose namespace, name or UID is empty or too long. It also refuses slashes
// and zero bytes, because they are the separators in "namespace/name" and in index keys.
func checkPod(p *fsmpb.Pod) *Refusal {
	for _, s := range []string{p.GetNamespace(), p.GetName(), p.GetUid()} {
		if s == "" || len(s) > maxName || strings.ContainsAny(s, "/\x00") {
			return refusePodInvalid(maxName)
		}
	}
	return nil
}

const maxStoredText = 1024

// truncate cuts external text to [maxStoredText] bytes of valid UTF-8, so that it can be stored
// permanently.
func truncate(s string) string {
	s = s[:min(len(s), maxStoredText)]
	// Checking is faster than converting.
	if utf8.ValidString(s) {
		return s
	}
	return strings.ToValidUTF8(s, "")
}

func hexName(b []byte) string { return "0x" + hex.EncodeToString(b) }

func plural(n int, word string) string {
	if n == 1 {
		return "1 " + word
	}
	return strconv.Itoa(n) + " " + word + "s"
}

// count32 returns the length of a list of keys as a uint32.
func count32[T any](s []T) uint32 { return uint32(len(s)) } //nolint:gosec // bounded by MaxKeysPerPod
