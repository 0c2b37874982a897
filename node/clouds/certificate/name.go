package certificate

import (
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ErrUser is wrapped by errors of [CheckUser].
var ErrUser = errors.New("invalid user name")

const (
	// MaxUser is the maximum length of a user name in bytes.
	MaxUser = 128
	// maxUserInName is the maximum number of bytes of the user name that a common name contains.
	maxUserInName = 32
	// reservedPrefix is the prefix of Kubernetes' own users and groups.
	reservedPrefix = "system:"
)

// CheckUser returns an error if a name is invalid for a cloud's user. The error wraps [ErrUser] and
// does not contain the name. A valid name has 1 to [MaxUser] bytes of printable UTF-8 without
// spaces at the ends. A name is invalid if its common name would begin with Kubernetes' reserved
// prefix "system:", in upper or lower case.
func CheckUser(user string) error {
	switch {
	case user == "":
		return fmt.Errorf("%w: empty", ErrUser)
	case len(user) > MaxUser:
		return fmt.Errorf("%w: %d bytes, maximum %d", ErrUser, len(user), MaxUser)
	case !utf8.ValidString(user):
		return fmt.Errorf("%w: not UTF-8", ErrUser)
	case strings.ContainsFunc(user, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("%w: contains a non-printable character", ErrUser)
	case strings.HasPrefix(user, " ") || strings.HasSuffix(user, " "):
		return fmt.Errorf("%w: begins or ends with a space", ErrUser)
	case strings.HasPrefix(strings.ToLower(user+":"), reservedPrefix):
		return fmt.Errorf("%w: Kubernetes reserves names that begin with %q", ErrUser, reservedPrefix)
	}
	return nil
}

// CommonName returns the name by which Kubernetes knows a cloud's user. The name has the form
// USER:HASH. USER is the first 32 bytes of the user name at most, cut at a character boundary. HASH
// is 16 hexadecimal digits of the SHA-256 of cluster ID, project, cloud, user and generation.
//
// The result has at most 49 bytes (X.509 allows 64 characters). It differs between generations,
// clouds and Keysteward clusters. The user must pass [CheckUser].
func CommonName(clusterID, project, cloud, user string, generation uint64) string {
	sum := digest(generation, clusterID, project, cloud, user)
	return truncate(user, maxUserInName) + ":" + hex.EncodeToString(sum[:8])
}

// CloudID returns the ID of a logical cloud for labels and object names: the first 16 hexadecimal
// digits of SHA-256 over cluster ID, project and cloud.
func CloudID(clusterID, project, cloud string) string {
	sum := digest(0, clusterID, project, cloud)
	return hex.EncodeToString(sum[:8])
}

// RequestName returns the name of a CSR. The name is unique for each cloud, generation, reference,
// round (attempt to get a certificate) and random value. The random value keeps other parties from
// predicting the name. The name is a DNS-1123 subdomain of at most 97 characters. If generation and
// round together have no more than six digits, it has at most 63 characters.
func RequestName(clusterID, project, cloud, reference string, generation, round uint64, random [8]byte) string {
	sum := digest(0, reference)
	return fmt.Sprintf("keysteward-%s-g%d-%x-r%d-%x",
		CloudID(clusterID, project, cloud), generation, sum[:4], round, random)
}

// ObjectName returns the name of a cloud's object other than a CSR, such as the Role of a
// permission. The result is a DNS-1123 label of at most 63 characters, and is unique for each
// cloud, generation, kind and name.
func ObjectName(cloudID string, generation uint64, kind, name string) string {
	sum := digest(generation, cloudID, kind, name)
	return "keysteward-" + cloudID + "-g" + strconv.FormatUint(generation, 10) +
		"-" + lowerBase32.EncodeToString(sum[:8])
}

// lowerBase32 encodes 64 bits in 13 characters. With hexadecimal digits, the longest object name
// would exceed 63 characters.
var lowerBase32 = base32.NewEncoding("0123456789abcdefghijklmnopqrstuv").WithPadding(base32.NoPadding)

// digest returns the SHA-256 hash of the parts, followed by the number. Each part is preceded by
// its length. The lengths and the number are encoded as 8 bytes, big-endian.
func digest(number uint64, parts ...string) [sha256.Size]byte {
	var text []byte
	for _, part := range parts {
		text = binary.BigEndian.AppendUint64(text, uint64(len(part)))
		text = append(text, part...)
	}
	return sha256.Sum256(binary.BigEndian.AppendUint64(text, number))
}

// truncate shortens a text to at most limit bytes, without splitting a character.
func truncate(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	for limit > 0 && !utf8.RuneStart(text[limit]) {
		limit--
	}
	return text[:limit]
}
