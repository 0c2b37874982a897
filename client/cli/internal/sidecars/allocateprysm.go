package sidecars

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/atomicfile"
)

func (f *allocateFlags) importsIntoPrysm() bool {
	return f.layout == string(keystore.Prysm) && f.slashingProtection != ""
}

// prysmDatabase is the folder of Prysm's minimal slashing protection database, in its --datadir.
const prysmDatabase = "validator-client-data"

// preparePrysmData creates a --datadir into which Prysm can import slashing protection any number
// of times.
//
// Prysm has two kinds of slashing protection database. The complete database mistakes a low
// watermark for a double vote, and disables the key. The minimal database keeps only the highest
// values, which is what is needed here. However, Prysm can import into the minimal database only if
// its folder exists. Also, v7.1.6 writes the imported data to a subfolder with the same name, which
// the validator client never reads. That subfolder is therefore created as a symbolic link to its
// parent.
//
// From Izar on, Prysm renames this database at its start, and stops if the new name is taken. What it
// has renamed before protects only BLS keys, so it is deleted.
func preparePrysmData(out string, isAfterIzar bool) error {
	dir := filepath.Join(out, keystore.PrysmData)
	if isAfterIzar {
		if err := os.RemoveAll(filepath.Join(dir, prysmDatabase+".pre-izar")); err != nil {
			return fmt.Errorf("delete Prysm's database from before Izar: %w", err)
		}
	}
	if _, err := os.Lstat(filepath.Join(dir, "validator.db")); err == nil {
		return fmt.Errorf("%s contains a Prysm slashing protection database in the complete format, and importing "+
			"into it can disable keys: stop Prysm, move that folder away, repeat the command, and run Prysm "+
			"with --enable-minimal-slashing-protection both for the import and at startup", dir)
	}
	database := filepath.Join(dir, prysmDatabase)
	if _, err := atomicfile.MakeFolder(database); err != nil {
		return fmt.Errorf("create Prysm's data folder: %w", err)
	}
	link := filepath.Join(database, prysmDatabase)
	err := os.Symlink(".", link)
	if errors.Is(err, fs.ErrExist) {
		if target, _ := os.Readlink(link); target == "." {
			return nil
		}
		return fmt.Errorf("%s is not a link to the folder that contains it, so Prysm would ignore the imported "+
			"slashing protection: remove this path and repeat the command",
			link)
	}
	if err != nil {
		return fmt.Errorf("create Prysm's data folder: %w", err)
	}
	return atomicfile.SyncFolder(database)
}
