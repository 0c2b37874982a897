//go:build integration

package scenarios

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/programs"
)

// This file has what a reader of docs/start/web3signer.md brings along.

// databaseFile stands in for Web3Signer's database.
const databaseFile = "database.json"

// web3signerCommand defines a shell function with Web3Signer's two subcommands for its database.
const web3signerCommand = `web3signer() {
	case "$1 $3 $4 $5" in
	"--config-file eth2 export --to") cp ` + databaseFile + ` "$6" ;;
	"--config-file eth2 import --from") cp "$6" ` + databaseFile + ` ;;
	*) return 2 ;;
	esac
}
`

// slashingDatabase is a file of EIP-3076.
type slashingDatabase struct {
	Metadata struct {
		Version string `json:"interchange_format_version"`
		Root    string `json:"genesis_validators_root"`
	} `json:"metadata"`
	Data []slashingRow `json:"data"`
}

type slashingRow struct {
	Pubkey       string         `json:"pubkey"`
	Blocks       []struct{}     `json:"signed_blocks"`
	Attestations []slashingVote `json:"signed_attestations"`
}

type slashingVote struct {
	Source int64 `json:"source_epoch,string"`
	Target int64 `json:"target_epoch,string"`
}

// web3signer has the files and the history of a Web3Signer, and a chain on which its validators
// attest until they are stopped.
type web3signer struct {
	m                *machines
	beacon           *beacontest.Node
	inFiles, inVault []string
	secrets          map[string]*validator.SecretKey
	// stoppedIn has the last epoch of each stopped validator. The beacon node's lock guards it.
	stoppedIn map[string]int64
}

const (
	keysOfEachKind = 2
	// committeeSize is such that most validators still vote when ours have stopped.
	committeeSize = 7
)

func startWeb3Signer(m *machines, v *vault) *web3signer {
	w := &web3signer{m: m, secrets: map[string]*validator.SecretKey{}, stoppedIn: map[string]int64{}}
	for i := range keysOfEachKind {
		w.inFiles = append(w.inFiles, w.newKey())
		w.inVault = append(w.inVault, w.newKey())
		v.run(w.hexSecret(w.inVault[i]), "kv", "put", "secret/"+w.inVault[i], "value=-")
	}
	w.writeKeyFiles()
	w.startChain()
	return w
}

func (w *web3signer) newKey() string {
	secret, err := validator.SecretKeyFromBytes(common.FromHex("01" + randomHex()[2:]))
	require.NoError(w.m.t, err)
	key := secret.PublicKey().String()
	w.secrets[key] = secret
	return key
}

func (w *web3signer) hexSecret(key string) string { return hex.EncodeToString(w.secrets[key].Bytes()) }

func (w *web3signer) write(name, text string) {
	path := w.m.nodes.Path(name)
	require.NoError(w.m.t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(w.m.t, os.WriteFile(path, []byte(text), 0o600))
}

// writeKeyFiles writes one key of each of the two types that need no other service.
func (w *web3signer) writeKeyFiles() {
	t := w.m.t
	password, err := keystore.NewPassword([]byte("a long password"))
	require.NoError(t, err)
	store, err := keystore.Encrypt(w.secrets[w.inFiles[0]], password, keystore.PBKDF2, "", rand.Reader)
	require.NoError(t, err)
	encoded, err := json.Marshal(store)
	require.NoError(t, err)
	w.write("keys/store.json", string(encoded))
	w.write("keys/secret.txt", string(password.Reveal()))
	w.write("keys/a.yaml", "type: file-keystore\nkeystoreFile: store.json\nkeystorePasswordFile: secret.txt\n")
	w.write("keys/b.yaml", rawFile(w.hexSecret(w.inFiles[1])))
}

func rawFile(secret string) string {
	return fmt.Sprintf("type: file-raw\nprivateKey: %q\n", "0x"+secret)
}

// writeVaultFiles varies the ending and the quotes, and adds two files that name no validator in
// use.
func (w *web3signer) writeVaultFiles() {
	w.write("keys/c.yaml", vaultFile(w.inVault[0]))
	w.write("keys/d.yml", strings.ReplaceAll(vaultFile(w.inVault[1]), `"`, ""))
	w.write("keys/e.yaml.disabled", vaultFile("elsewhere"))
	w.write("keys/f.yaml", strings.Replace(vaultFile("account"), "BLS", "SECP256K1", 1))
}

func vaultFile(name string) string {
	return fmt.Sprintf("type: hashicorp\nkeyType: BLS\nserverHost: localhost\nkeyPath: %q\n", "/v1/secret/data/"+name)
}

// stop stops these validators, and brings the database up to date.
func (w *web3signer) stop(keys []string) {
	var database slashingDatabase
	database.Metadata.Version = "5"
	database.Metadata.Root = w.m.chain.GenesisValidatorsRoot
	w.beacon.Set(func(*beacontest.Node) {
		for _, key := range keys {
			w.stoppedIn[key] = w.m.epoch()
		}
		for key := range w.secrets {
			last := w.lastEpoch(key)
			votes := []slashingVote{{last - 2, last - 1}, {last - 1, last}}
			database.Data = append(database.Data, slashingRow{key, []struct{}{}, votes})
		}
	})
	encoded, err := json.Marshal(database)
	require.NoError(w.m.t, err)
	w.write(databaseFile, string(encoded))
}

func (w *web3signer) lastEpoch(key string) int64 {
	if epoch, stopped := w.stoppedIn[key]; stopped {
		return epoch
	}
	return w.m.epoch()
}

// startChain starts a beacon node that has a block in every slot. Validator i attests in slot i of
// each epoch, among validators of others.
func (w *web3signer) startChain() {
	chain := w.m.chain
	execution := w.m.nodes.Chain()
	w.beacon = beacontest.Start(w.m.t, validator.Network{
		ChainID:               execution.ChainID,
		DepositContract:       common.HexToAddress(execution.DepositContract),
		ForkVersion:           devchain.ForkVersion,
		GenesisValidatorsRoot: common.HexToHash(chain.GenesisValidatorsRoot),
	})
	keys := slices.Concat(w.inFiles, w.inVault)
	require.Len(w.m.t, keys, int(chain.SlotsPerEpoch))
	w.beacon.Set(func(b *beacontest.Node) {
		b.GenesisTime = chain.GenesisTime
		b.SlotsPerEpoch = uint64(chain.SlotsPerEpoch)
		b.Spec["SECONDS_PER_SLOT"] = strconv.FormatInt(chain.SecondsPerSlot, 10)
		b.Spec["EPOCHS_PER_SYNC_COMMITTEE_PERIOD"] = "256"
		b.Proposer = func(uint64) uint64 { return b.SlotsPerEpoch }
		b.SyncCommittee = func(uint64) []uint64 { return slices.Repeat([]uint64{b.SlotsPerEpoch}, 8) }
		b.Committees = func(slot uint64) [][]uint64 {
			members := make([]uint64, committeeSize)
			for i := range members {
				members[i] = slot%b.SlotsPerEpoch + uint64(i)*b.SlotsPerEpoch
			}
			return [][]uint64{members}
		}
		for i, key := range keys {
			v := beacontest.NewValidator(i, "active_ongoing")
			v.Credentials = validator.AddressCredentials(common.HexToAddress(local.WithdrawalAddress))
			b.Validators[w.secrets[key].PublicKey()] = v
		}
		next := chain.Slot(time.Now()) - 10*chain.SlotsPerEpoch
		b.Before = func() {
			for ; next <= chain.Slot(time.Now()); next++ {
				b.Extend(w.block(next, keys))
			}
			b.FinalizedEpoch = uint64(w.m.epoch() - 2)
		}
	})
}

// block returns the block of a slot, which has the votes of the slot before.
func (w *web3signer) block(slot int64, keys []string) beacontest.Block {
	perEpoch := w.m.chain.SlotsPerEpoch
	voted := slot - 1
	members := byte(0xff) // The highest bit ends the list, and the lowest is our validator's.
	if voted/perEpoch > w.lastEpoch(keys[voted%perEpoch]) {
		members--
	}
	b := beacontest.Block{
		Slot:         uint64(slot),
		Proposer:     uint64(perEpoch),
		Attestations: []beacontest.Attestation{{Slot: uint64(voted), Members: []byte{members}, Committees: []byte{1}}},
	}
	binary.BigEndian.PutUint64(b.Root[:], uint64(slot))
	binary.BigEndian.PutUint64(b.Parent[:], uint64(voted))
	return b
}

// vault is a real Vault that keeps its data in memory, and listens only on a socket in its folder.
type vault struct {
	t      *testing.T
	server *externalProgram
	// bin is the folder of the program.
	bin   string
	token string
}

// noSessionBus keeps a library in Vault from starting a D-Bus daemon.
const noSessionBus = "DBUS_SESSION_BUS_ADDRESS=unix:path=/dev/null"

const vaultConfiguration = `disable_mlock = true
disable_clustering = true
log_level = "error"
storage "inmem" {}
listener "unix" { address = %q }
`

// startVault returns an unsealed Vault with version 2 of the key-value store at secret/.
func startVault(t *testing.T) *vault {
	t.Helper()
	program := programs.Path(t, "vault")
	v := &vault{t: t, bin: filepath.Dir(program)}
	v.server = startExternal(t, func(folder, socket string) []string {
		file := filepath.Join(folder, "vault.hcl")
		require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, vaultConfiguration, socket), 0o600))
		return []string{
			"env", "-i", "HOME=" + folder, "CHECKPOINT_DISABLE=1", noSessionBus, program, "server", "-config", file,
		}
	})
	var secrets struct {
		Shares []string `json:"unseal_keys_hex"`
		Token  string   `json:"root_token"`
	}
	answer := v.run("", "operator", "init", "-key-shares=1", "-key-threshold=1", "-format=json")
	require.NoError(t, json.Unmarshal(answer, &secrets))
	v.token = secrets.Token
	v.run("", "operator", "unseal", secrets.Shares[0])
	v.run("", "secrets", "enable", "-path=secret", "kv-v2")
	// A new store refuses requests until it has prepared itself.
	require.Eventually(t, func() bool { return v.command("read", "secret/config").Run() == nil }, patience, pollTime)
	return v
}

func (v *vault) variables() []string {
	return []string{"VAULT_ADDR=unix://" + v.server.socket(), "VAULT_TOKEN=" + v.token, noSessionBus}
}

func (v *vault) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(v.t.Context(), filepath.Join(v.bin, "vault"), args...)
	cmd.Env = append(v.variables(), "HOME="+v.server.folder)
	cmd.Stderr = v.t.Output()
	return cmd
}

func (v *vault) run(input string, args ...string) []byte {
	v.t.Helper()
	cmd := v.command(args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.Output()
	require.NoError(v.t, err, "vault %s", args[0])
	return out
}

const keymanagerToken = "token-of-the-client"

// keymanager is the keymanager API of a validator client that starts without keys.
type keymanager struct {
	*httptest.Server

	// mu guards the maps, which are by public key.
	mu                  sync.Mutex
	signers, recipients map[string]string
}

type remoteKey struct {
	Pubkey string `json:"pubkey"`
	URL    string `json:"url"`
}

func startKeymanager(t *testing.T) *keymanager {
	t.Helper()
	k := &keymanager{signers: map[string]string{}, recipients: map[string]string{}}
	k.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, "Bearer "+keymanagerToken, r.Header.Get("Authorization"))
		status, data := k.answer(r)
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(map[string]any{"data": data})
	}))
	t.Cleanup(k.Close)
	return k
}

func (k *keymanager) answer(r *http.Request) (status int, data any) {
	var request struct {
		RemoteKeys []remoteKey `json:"remote_keys"`
		Pubkeys    []string    `json:"pubkeys"`
		Address    string      `json:"ethaddress"`
	}
	_ = json.NewDecoder(r.Body).Decode(&request) // A GET has no body.
	key := filepath.Base(filepath.Dir(r.URL.Path))
	list := []any{}
	k.mu.Lock()
	defer k.mu.Unlock()
	switch r.Method + " " + filepath.Base(r.URL.Path) {
	case "GET remotekeys":
		for pubkey, url := range k.signers {
			list = append(list, remoteKey{pubkey, url})
		}
	case "POST remotekeys":
		for _, added := range request.RemoteKeys {
			k.signers[added.Pubkey] = added.URL
			list = append(list, map[string]string{"status": "imported"})
		}
	case "DELETE remotekeys":
		for _, pubkey := range request.Pubkeys {
			delete(k.signers, pubkey)
			list = append(list, map[string]string{"status": "deleted"})
		}
	case "GET feerecipient":
		return http.StatusOK, map[string]string{"ethaddress": k.recipients[key]}
	case "POST feerecipient":
		k.recipients[key] = request.Address
		return http.StatusAccepted, nil
	default:
		return http.StatusNotFound, nil
	}
	return http.StatusOK, list
}

// feeRecipient returns "" for a key that the client does not have.
func (k *keymanager) feeRecipient(key string) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.signers[key] == "" {
		return ""
	}
	return k.recipients[key]
}
