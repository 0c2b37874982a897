package fsm

import (
	"encoding/hex"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// podName is NAMESPACE/NAME.
func podName(p *fsmpb.Pod) string { return p.GetNamespace() + "/" + p.GetName() }

// reserverOf returns the pod, without its UID, whose request reserves the key, nil if none
// does.
func reserverOf(k *fsmpb.Key) *fsmpb.Pod {
	namespace, name, ok := strings.Cut(k.GetReservedBy(), "/")
	if !ok {
		return nil
	}
	return &fsmpb.Pod{Namespace: namespace, Name: name}
}

// requestOf returns the request that reserves the key, nil if none does.
func (w *entryTxn) requestOf(k *fsmpb.Key) *fsmpb.Request {
	p := reserverOf(k)
	if p == nil {
		return nil
	}
	return w.request(p)
}

// maxName is the maximum length of a namespace, a pod's name or a UID, in bytes (Kubernetes:
// 63, 253, 36).
const maxName = 253

// checkPod refuses empty parts, and those that would be ambiguous in "namespace/name" or in an
// index key.
func checkPod(p *fsmpb.Pod) *Refusal {
	for _, s := range []string{p.GetNamespace(), p.GetName(), p.GetUid()} {
		if s == "" || len(s) > maxName || strings.ContainsAny(s, "/\x00") {
			return refusePodInvalid(maxName)
		}
	}
	return nil
}

// truncate limits text from outside to what is kept forever.
func truncate(s string) string {
	s = s[:min(len(s), 1024)]
	if utf8.ValidString(s) { // faster than the conversion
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

// size is a length that the state machine's bounds keep within 32 bits.
func size[T any](s []T) uint32 { return uint32(len(s)) } //nolint:gosec // bounded by MaxKeysPerPod
