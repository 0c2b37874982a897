// Package backup defines the file format of backups. A backup consists of a readable manifest and
// the snapshot stream of a cluster's state. It is authenticated with a key that is derived from the
// keyring in its manifest. That keyring is trusted if the node's key-encryption key can decrypt it.
// If the key-encryption key is in a TPM, this does not prove who made the backup: anyone who has
// the public part of that key can encrypt a keyring for it.
//
// Secrets in the stream are already encrypted, so the file is not encrypted again. It is
// authenticated, because a modified state could assign a validator key to two pods, which would
// then both sign.
//
// A file has this layout:
//
//	"keysteward backup 1\n"
//	length (4 bytes, big endian) and manifest (JSON), tag (32 bytes)
//	chunks: length (4 bytes), up to 256 KiB of the stream, tag
//	end: 0x80000000 and length (4 bytes), trailer (JSON), tag
//
// A tag is the HMAC-SHA256 of the previous tag, the four bytes of the length, and the content. The
// first tag uses 32 zero bytes as its previous tag, and also covers the first line. So no part can
// be modified, moved, omitted or taken from another file, and a truncated file is recognized as
// truncated. Each file has its own key, which is derived from the cluster's backup secret (package
// seal) and the random ID in the manifest.
//
// The trailer has the SHA-256 of the stream, so that accidental damage is detected without
// a key: [NewReader] with a nil key checks everything except the tags. This does not
// protect against deliberate changes.
//
// Each chunk is authenticated before it is used, so the file is read only once. The
// manifest comes first, because a server needs it to find the key; it is trusted only after
// its tag was checked.
//
// The client uses this package offline, so it imports no other package of this module.
package backup
