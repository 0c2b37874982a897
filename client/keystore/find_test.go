package keystore

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// files has contents by name. "-> x" is a link, "|" a pipe, and $ROOT the folder.
type files map[string]string

func (f files) write(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "home", "user")
	for name, content := range f {
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		if target, isLink := strings.CutPrefix(content, "-> "); isLink {
			require.NoError(t, os.Symlink(target, path))
		} else if content == "|" {
			require.NoError(t, syscall.Mkfifo(path, 0o600))
		} else {
			put(t, path, strings.ReplaceAll(content, "$ROOT", dir))
		}
	}
	return dir
}

func zipped(t testing.TB, f files) string {
	t.Helper()
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(f)) {
		member, err := w.Create(name)
		require.NoError(t, err)
		fmt.Fprint(member, f[name])
	}
	require.NoError(t, w.Close())
	return out.String()
}

func tarred(t testing.TB, f files) string {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if target, isLink := strings.CutPrefix(f[name], "-> "); isLink {
			require.NoError(t, w.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeSymlink, Linkname: target}))
			continue
		}
		require.NoError(t, w.WriteHeader(&tar.Header{Name: "./" + name, Size: int64(len(f[name]))}))
		fmt.Fprint(w, f[name])
	}
	require.NoError(t, w.Close())
	return out.String()
}

func gzipped(t testing.TB, text string) string {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	fmt.Fprint(w, text)
	require.NoError(t, w.Close())
	return out.String()
}

// sample is one key in its formats. Its password looks like a number to YAML.
type sample struct{ public, bare, secret, keystore, wallet string }

const samplePassword = "0070"

func newSample(t *testing.T, n int) sample {
	t.Helper()
	key := testKeys(t, n+1)[n]
	options, err := Options{params: &cheap, Password: testPassword(t, samplePassword)}.withDefaults()
	require.NoError(t, err)
	all, err := EncryptAll(t.Context(), []Key{key}, options)
	require.NoError(t, err)
	text, err := json.MarshalIndent(all[0], "", " ")
	require.NoError(t, err)
	wallet, err := encryptPrysm([]Key{key}, options)
	require.NoError(t, err)
	return sample{
		key.publicKey().String(), all[0].PublicKey, hex.EncodeToString(key.Secret.Bytes()),
		string(text), string(wallet),
	}
}

// with adds fields to a JSON object.
func with(object, fields string) string { return strings.TrimSuffix(object, "}") + "," + fields + "}" }

// outcome returns the opened public keys, and a line for everything else that looks like a key.
func outcome(t *testing.T, path string) (keys, problems []string) {
	t.Helper()
	all, err := Find(t.Context(), path, nil)
	require.NoError(t, err)
	for i, one := range openAll(t, all.Found, Password{}) {
		if one.Err != nil {
			problems = append(problems, filepath.Base(one.File)+": "+one.Err.Error())
		} else if all.Found[i].Share {
			problems = append(problems, filepath.Base(one.File)+": share")
		}
		for _, key := range one.Keys {
			keys = append(keys, key.PublicKey.String())
		}
	}
	for _, one := range all.Skipped {
		if one.Damaged || one.Unavailable {
			problems = append(problems, filepath.Base(one.File)+": "+one.Reason)
		}
	}
	return keys, problems
}

func requireOnly(t *testing.T, path string, want ...string) {
	t.Helper()
	keys, problems := outcome(t, path)
	require.Empty(t, problems, path)
	require.Equal(t, want, keys, path)
}

func definition(s sample, rest string) string {
	return "---\n- enabled: true\n  voting_public_key: " + s.public + "\n  type: local_keystore\n  " + rest + "\n"
}

// toolLayouts follow the tools' documentation and sources. No tool wrote these files. Unless a
// layout is "apart", the keystore or its folder is enough to find the password.
func toolLayouts(s sample) map[string]files {
	const (
		p    = samplePassword
		uuid = "3d0f4b7e-91c2-4c35-b6ad-2f8e1c90d714"
	)
	k := s.keystore
	pk := s.public
	quoted := strconv.Quote(s.keystore)
	return map[string]files{
		"Lighthouse": {
			".lighthouse/validators/" + pk + "/voting-keystore.json": k, ".lighthouse/secrets/" + pk: p,
			".lighthouse/validators/" + pk + "/voting-keystore.json.lock": "",
			".lighthouse/validators/" + pk + "/withdrawal-keystore.json":  with(k, `"path":"m/12381/3600/0/0"`),
			".lighthouse/validators/validator_key_cache.json":             with(s.wallet, `"uuids":[]`),
			".lighthouse/validators/logs/validator.log": `{"msg":"Enabled","voting_pubkey":"0x"}` +
				"\n{\"ms",
		},
		"Lighthouse inline": {
			"v/k/k.json":                  k,
			"v/validator_definitions.yml": definition(s, "voting_keystore_password: "+p),
		},
		"Lighthouse moved": {
			"v/k/k.json": k, "etc/x": p, "other/x": "wrong",
			"v/validator_definitions.yml": definition(s,
				"voting_keystore_path: /gone/v/k/k.json\n  voting_keystore_password_path: /gone/etc/x"),
		},
		"Lighthouse manager": {
			"validators.json": `[{"voting_keystore":` + quoted +
				`,"voting_keystore_password":"0070","slashing_protection":null}]`,
		},
		"keymanager API":         {"body": `{"keystores":[` + quoted + `],"passwords":["0070"]}`},
		"Teku apart, subfolders": {"keys/a/b/k.json": k, "passwords/a/b/k.txt": p, "passwords/a/c/k.txt": "other"},
		"Teku apart, any names":  {"x/k.json": k, "y/z/k.txt": p},
		"Teku key manager":       {"local/" + s.bare + ".json": k, "local-passwords/" + s.bare + ".txt": p},
		"eth2-val-tools":         {"teku-keys/" + pk + ".json": k, "teku-secrets/" + pk + ".txt": p},
		"Prysm": {
			"prysm-wallet-v2/direct/accounts/all-accounts.keystore.json": s.wallet,
			"password.txt": p,
		},
		"Prysm renamed": {"copy": s.wallet, "walletPassword.txt": p},
		"Nimbus": {
			"validators/" + pk + "/keystore.json":            k,
			"secrets/" + pk:                                  p,
			"validators/" + pk + "/suggested_gas_limit.json": "30000000",
			"network_keystore.json":                          with(k, `"version":1,"pubkey":"0802122102"`),
		},
		"Lodestar": {
			"keystores/" + pk + "/voting-keystore.json": k,
			"secrets/" + s.bare:                         p,
			"cache/local_keystores.cache":               k,
		},
		"Web3Signer apart, from Windows": {
			"keys/a.yaml": "type: file-keystore\nkeystoreFile: C:\\signer\\store\\k\n" +
				"keystorePasswordFile: C:\\signer\\x",
			"store/k": k,
			"moved/x": p,
		},
		"Web3Signer documents": {
			"all.yml": "type: file-raw\nkeyType: SECP256K1\nprivateKey: 0x01\n---\ntype: file-raw\nprivateKey: 0x" +
				s.secret + "\n---\n",
		},
		"Web3Signer key manager": {s.bare + ".json": k, s.bare + ".password": p},
		"ethdo": {
			"w/" + uuid:      with(k, `"name":"1"`),
			"w/0" + uuid[1:]: with(s.wallet, `"version":1,"nextaccount":1`),
			"passphrase.txt": p,
			"w/index":        `[{"uuid":"` + uuid + `","name":"1"}]`,
			"w/batch":        with(s.wallet, `"entries":[]`),
		},
		"StakeWise": {
			"keystores/keystore-m_1.json": k, "keystores/password.txt": p, "wallet/password.txt": "other",
			"wallet/wallet.json": `{"address":"00","Crypto":{"kdf":"scrypt","cipher":"aes-128-ctr"},"version":3}`,
		},
		"Rocket Pool": {
			"wallet":   with(s.wallet, `"next_account":1`),
			"password": "other",
			"validators/prysm-non-hd/direct/accounts/all-accounts.keystore.json": s.wallet,
			"validators/prysm-non-hd/direct/accounts/secret":                     p,
		},
		"Rocket Pool custom": {"custom-keys/k.json": k, "custom-key-passwords": strings.ToUpper(s.bare) + ": " + p},
		"Sedge": {
			"keystore/validator_keys/k.json": k,
			"keystore/keystore_password.txt": p,
			"docker-compose.yml":             "volumes:\n- type: bind",
		},
		"mailed":            {"KEYSTORE.JSON.txt": k, "Password.TXT": p},
		"appended ending":   {"keystore.json": k, "keystore.json.txt": p},
		"list of passwords": {".k": k, "passwords.txt": "first\n" + p + " \nthird"},
		"Secret manifest": {
			"s.yaml": "kind: Secret\ndata:\n  k.json: " +
				base64.StdEncoding.EncodeToString([]byte(k)) + "\nstringData:\n  k.txt: " + p,
		},
	}
}

func TestLayoutsOfOtherTools(t *testing.T) {
	t.Parallel()
	s := newSample(t, 0)
	for name, layout := range toolLayouts(s) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := layout.write(t)
			requireOnly(t, dir, s.public)
			all, err := Find(t.Context(), dir, nil)
			require.NoError(t, err)
			for file, content := range layout {
				require.Contains(t, fmt.Sprint(all), filepath.Join(dir, file), "every file is listed")
				isKeystore := content == s.keystore && !strings.HasSuffix(file, ".cache")
				if (isKeystore || content == s.wallet) && !strings.Contains(name, "apart") {
					requireOnly(t, filepath.Join(dir, file), s.public)
					requireOnly(t, filepath.Join(dir, file, ".."), s.public)
				}
			}
			requireOnly(t, files{"backup": zipped(t, layout)}.write(t), s.public)
			requireOnly(t, filepath.Join(files{"b.tgz": gzipped(t, tarred(t, layout))}.write(t), "b.tgz"), s.public)
			for form := range texttest.Forms(t, "") {
				saved := files{}
				for file, content := range layout {
					saved[filepath.Join(form, file)] = texttest.Forms(t, content)[form]
				}
				requireOnly(t, filepath.Join(saved.write(t), form), s.public)
			}
		})
	}
}

func TestLinksAndPathsOutsideTheFolder(t *testing.T) {
	t.Parallel()
	a := newSample(t, 0)
	b := newSample(t, 1)
	c := newSample(t, 2)
	dir := files{
		"in/more":                  "-> ../far/away/keys",
		"in/twice":                 "-> more",
		"in/self":                  "-> .",
		"in/up":                    "-> ..",
		"far/away/keys/back":       "-> ../../../in",
		"far/away/keys/a.json":     a.keystore,
		"far/away/passwords/a.txt": samplePassword,
		"in/b.yaml": "type: file-keystore\nkeystoreFile: $ROOT/store/b\n" +
			"keystorePasswordFile: ../store/x",
		"store/b":               b.keystore,
		"store/x":               samplePassword,
		"unrelated.json":        c.keystore,
		"in/.Trash-1000/c.json": c.keystore,
		"in/pipe":               "|",
		"in/secrets":            "|",
		"in/._keystore.json":    "\x00\x05\x16\x07\x00\x02",
		"in/beacon.log.1.gz":    "\x1f\x8b\x08",
	}.write(t)
	requireOnly(t, filepath.Join(dir, "in"), a.public, b.public)
}

func TestPipeAsArgument(t *testing.T) {
	t.Parallel()
	s := newSample(t, 0)
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	fmt.Fprint(w, zipped(t, files{"k.json": s.keystore, "k.txt": samplePassword}))
	require.NoError(t, w.Close())
	requireOnly(t, fmt.Sprintf("/dev/fd/%d", r.Fd()), s.public)
}

func TestKeysThatAreLeftOutHaveAReason(t *testing.T) {
	t.Parallel()
	s := newSample(t, 0)
	k := s.keystore
	inZip := zipped(t, files{"k": k})
	for want, in := range map[string]files{
		"v.yaml: the key is in a vault": {"v.yaml": "type: hashicorp\ntoken: x"},
		"v.yaml: unknown type":          {"v.yaml": "type: new\nkeyType: BLS"},
		"v.yaml: invalid YAML":          {"v.yaml": "type: file-raw\nprivateKey: \"0x12"},
		"privateKey: expected 32 bytes": {"v.yaml": "type: file-raw\nprivateKey: 0x12"},
		"d.yml#1: the key is in a remote": {
			"d.yml": strings.Replace(definition(s, ""), "local_keystore", "web3signer", 1),
		},
		"d.yml#1: it refers to a missing": {
			"d.yml": definition(s, "voting_keystore_path: /gone/k"),
			"k":     newSample(t, 1).keystore,
		},
		"v.yaml#2: it refers to a missing": {
			"v.yaml": "type: file-keystore\nkeystoreFile: /a/k\n---\ntype: file-keystore\nkeystoreFile: /b/k", "k": k,
		},
		"nimbus: the key is in a remote": {"nimbus": `{"pubkey":"` + s.public + `","remote":"x","version":1}`},
		"dirk: share":                    {"dirk": with(k, `"signing_threshold":2`)},
		"obol: share": {
			"obol": k, "../cluster-lock.json": `{"distributed_validators":[{"public_shares":["` + s.public + `"]}]}`,
		},
		"k: unsupported keystore":                 {"k": with(k, `"version":3`)},
		"k: invalid keystore: crypto":             {"k": with(k, `"crypto":null`)},
		"expected at most 65536":                  {"k": `{"a":"` + strings.Repeat("x", 200_000) + `",` + k[1:]},
		"k: the file is not text":                 {"k": strings.Join(strings.Split(k, ""), "\x00")},
		"k: invalid JSON":                         {"k": strings.ReplaceAll(k, `"`, "“")},
		"keystore.json: not a regular file":       {"keystore.json": "|"},
		"keystore.json: looks like a key":         {"keystore.json": "{}"},
		"keys: cannot follow the link":            {"keys": "-> /gone"},
		"b#2: the entry is not a keystore":        {"b": `{"keystores":[` + k + `,""],"passwords":["0070","x"]}`},
		"a: encrypted file":                       {"a": "7z\xbc\xaf\x27\x1c"},
		"a.zip: damaged":                          {"a.zip": inZip[:len(inZip)-30]},
		"a.tar: damaged":                          {"a.tar": tarred(t, files{"a": "x", "k": k})[:1024]},
		"keys: link whose target":                 {"a.tar": tarred(t, files{"keys": "-> /mnt/keys"})},
		"c: archives are nested more than 2 deep": {"a": zipped(t, files{"b": zipped(t, files{"c": inZip})})},
		"-2f8e1c90d714: the file is not tex":      {"3d0f4b7e-91c2-4c35-b6ad-2f8e1c90d714": "\x01\xfe\x80"},
	} {
		in["password"] = samplePassword
		_, problems := outcome(t, in.write(t))
		require.Len(t, problems, 1, want)
		require.Contains(t, problems[0], want)
	}
}

func TestTruncatedKeystoreIsReportedUnderAnyName(t *testing.T) {
	t.Parallel()
	k := newSample(t, 0).keystore
	cut := files{}
	for n := 8; n < len(k); n += 3 {
		cut[strconv.Itoa(n)] = k[:n]
	}
	_, problems := outcome(t, cut.write(t))
	require.Len(t, problems, len(cut))
}

func TestReasonsContainNoSecret(t *testing.T) {
	t.Parallel()
	k := newSample(t, 0).keystore
	for name, broken := range texttest.Broken() {
		quoted, err := json.Marshal(broken)
		require.NoError(t, err)
		in := files{
			"a.json":                    broken,
			"validator_definitions.yml": broken,
			"b.yaml":                    "type: file-raw\n" + broken,
			"c.json":                    k,
			"c.txt":                     broken,
			"d.yaml":                    "type: file-raw\nprivateKey: " + string(quoted),
			"e.yaml":                    "type: file-keystore\nkeystoreFile: " + string(quoted),
			"password":                  samplePassword,
			"pubkey":                    with(k, `"pubkey":`+string(quoted)),
			"version":                   with(k, `"version":`+string(quoted)),
		}
		for _, value := range []string{"pbkdf2", "hmac-sha256", "aes-128-ctr"} {
			in[value] = strings.Replace(k, strconv.Quote(value), string(quoted), 1)
		}
		_, problems := outcome(t, in.write(t))
		require.GreaterOrEqual(t, len(problems), 7, name)
		require.False(t, texttest.Leaks(strings.Join(problems, "\n")), "%s: %s", name, problems)
	}
}

func TestPasswordsAsOtherProgramsUseThem(t *testing.T) {
	t.Parallel()
	s := newSample(t, 0)
	for file, encodings := range map[string][]string{
		"se\u00f1a\ufb01\n":    {"sen\u0303afi", "senafi", "se\u00f1a\ufb01"},
		"sen\u0303a\r\n":       {"se\u00f1a"},
		"two\nlines":           {"twolines", "two"},
		"  blank  ":            {"  blank  ", "blank"},
		"tab\there":            {"tabhere", "tab\there"},
		"":                     {""},
		"\xff\xfe\r\x00\n\x00": {""},
	} {
		for _, encoding := range encodings {
			k, err := Parse([]byte(s.keystore))
			require.NoError(t, err)
			key, err := k.Crypto.KDF.derive([]byte(encoding))
			require.NoError(t, err)
			iv := make([]byte, 16)
			message, err := aesCTR(key, iv, testKeys(t, 1)[0].Secret.Bytes())
			require.NoError(t, err)
			k.Crypto.Cipher.Params.IV = hex.EncodeToString(iv)
			k.Crypto.Cipher.Message = hex.EncodeToString(message)
			k.Crypto.Checksum.Message = hex.EncodeToString(checksum(key, message))
			text, err := json.Marshal(k)
			require.NoError(t, err)
			keys, _ := outcome(t, files{"k.json": string(text), "k.txt": file}.write(t))
			require.Equal(t, []string{s.public}, keys, "%q for %q", file, encoding)
		}
	}
	plain, err := ReadPassword(texttest.File(t, "plain\r\n"))
	require.NoError(t, err)
	require.Len(t, plain.encodings(), 1, "a wrong password costs one derivation")
}

func TestEmptyPasswordEncryptsNothing(t *testing.T) {
	t.Parallel()
	empty, err := ReadExistingPassword(texttest.File(t, "\n"))
	require.NoError(t, err)
	_, err = Encrypt(testKeys(t, 1)[0].Secret, empty, PBKDF2, "", rand.Reader)
	require.ErrorIs(t, err, ErrEmptyPassword)
}
