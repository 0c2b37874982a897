package transfer

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyfolder"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/pqfolder"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// PQFolder is the folder of an export that has the post-quantum keys.
	PQFolder = pqfolder.Name
	// downloadFolder has the caches until the keys are retired. Package keystore ignores a name
	// with this beginning, so the export's folder still counts as empty.
	downloadFolder = keystore.PodUIDFile + ".caches"
)

// pqExport writes the post-quantum keys of an export.
type pqExport struct {
	out      string
	settings keyfolder.Settings
	random   io.Reader
	keys     []leanxmss.Key
}

// download gets the caches before any key is retired, so that a lost cache or a full disk retires
// nothing.
func (p *pqExport) download(ctx context.Context, c *client.Client, pubkeys []validator.PublicKey, m *kit.Meter) error {
	var err error
	p.keys, err = c.PreviewPQExport(ctx, pubkeys)
	if err != nil || len(p.keys) == 0 {
		return err
	}
	if _, err := atomicfile.MakeFolder(filepath.Join(p.out, downloadFolder)); err != nil {
		return err
	}
	for i, key := range p.keys {
		for _, tree := range trees {
			content, err := c.PQCache(ctx, key.PublicKey, tree)
			if err == nil {
				_, err = leanxmss.ReadCache(bytes.NewReader(content), tree, key.Size)
			}
			if err == nil {
				err = atomicfile.Write(p.downloaded(key, tree), content)
			}
			if err != nil {
				return fmt.Errorf("get the %s cache of post-quantum key %s: %w", tree, key.PublicKey, err)
			}
		}
		m.Show("caches of post-quantum keys downloaded", i+1, len(p.keys))
	}
	return nil
}

func (p *pqExport) downloaded(key leanxmss.Key, tree leanxmss.Tree) string {
	return filepath.Join(p.out, downloadFolder, tree.CacheName(key.PublicKey.String()))
}

// removeDownloads ignores errors, because the caches are public.
func (p *pqExport) removeDownloads() { _ = os.RemoveAll(filepath.Join(p.out, downloadFolder)) }

// name returns the path of a key's file, after the deposit CLI's pattern. In place of a time it has
// the key's beginning, so that a repeated export replaces its files.
func (p *pqExport) name(kind, standard string, key *client.MovedPQKey) string {
	parameter := key.Key.PublicKey.Parameter()
	parts := []string{kind, hex.EncodeToString(parameter[:])}
	if key.Path != nil {
		parts = []string{kind, strings.ReplaceAll(key.Path.String(), "/", "_"), parts[1]}
	}
	extension := ".json"
	if p.settings.Layout == keystore.Teku {
		// Teku would load such a file as a BLS keystore, also from a subfolder.
		extension = "." + standard
	}
	return filepath.Join(p.out, PQFolder, strings.Join(parts, "-")+extension)
}

func (p *pqExport) write(ctx context.Context, keys []client.MovedPQKey, m *kit.Meter) error {
	if _, err := atomicfile.MakeFolder(filepath.Join(p.out, PQFolder)); err != nil {
		return err
	}
	for i := range keys {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := p.writeKey(&keys[i]); err != nil {
			return fmt.Errorf("write post-quantum key %s: %w", keys[i].Key.PublicKey, err)
		}
		m.Show("post-quantum keystores encrypted", i+1, len(keys))
	}
	return nil
}

// writeKey writes the keystore last, so that no crash leaves one without its history.
func (p *pqExport) writeKey(key *client.MovedPQKey) error {
	name := p.name("keystore", "erc8519", key)
	stem := strings.TrimSuffix(name, filepath.Ext(name))
	for _, tree := range trees {
		if err := os.Rename(p.downloaded(key.Key, tree), tree.CacheName(stem)); err != nil {
			return err
		}
	}
	if err := writeLeafHistory(p.name("signing_protection", "eip8559", key), key.KeyFiles); err != nil {
		return err
	}
	requests := pqfile.Requests{ChainID: key.ChainID, Entries: []pqfile.Request{*key.Registration}}
	registration, err := requests.Encode()
	if err != nil {
		return err
	}
	if err := atomicfile.Write(p.name("pq_registration_data", "eip8483", key), registration); err != nil {
		return err
	}
	return pqfolder.WriteKeystore(name, stem+".txt", key,
		pqfolder.Settings{KDF: p.settings.KDF, Password: p.settings.Password, Random: p.random})
}

// writeLeafHistory keeps the leaves that a signer has added to the file of an earlier run.
func writeLeafHistory(name string, files pqfile.KeyFiles) error {
	earlier := pqfile.KeyFiles{Key: files.Key}
	text, err := os.ReadFile(name)
	if err == nil {
		err = earlier.SetHistory(string(text))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read the earlier history %s: %w", name, err)
	}
	files.History.Merge(earlier.History)
	text, err = files.EncodeHistory()
	if err != nil {
		return err
	}
	return atomicfile.Write(name, text)
}
