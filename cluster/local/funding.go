package local

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ethereum/go-ethereum/accounts/keystore"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/google/uuid"
)

// fundingAccount has the address of the funding account, and the paths of the files with which the
// nodes open it.
type fundingAccount struct {
	// Keystore is the path of a go-ethereum keystore file.
	Keystore string
	// Password is the path of the file with its password.
	Password string
	Address  common.Address
}

// openFunding opens the account in a subfolder, or creates it.
func openFunding(f *dataFolder, name string) (fundingAccount, error) {
	account := fundingAccountIn(f.pathTo(name))
	password, err := readOrCreateFile(account.Password, randomHex)
	if err != nil {
		return account, fmt.Errorf("funding account: %w", err)
	}
	raw, err := os.ReadFile(account.Keystore)
	if errors.Is(err, fs.ErrNotExist) {
		return account, account.create(password)
	}
	if err != nil {
		return account, fmt.Errorf("funding account: %w", err)
	}
	var file struct {
		Address common.UnprefixedAddress `json:"address"`
	}
	if err := json.Unmarshal(raw, &file); err != nil {
		return account, fmt.Errorf("funding account: %s: %w", account.Keystore, err)
	}
	account.Address = common.Address(file.Address)
	return account, nil
}

func fundingAccountIn(dir string) fundingAccount {
	return fundingAccount{Keystore: filepath.Join(dir, "keystore.json"), Password: filepath.Join(dir, "password")}
}

// create generates the account. It uses scrypt's light parameters, because every node decrypts the
// keystore at each start.
func (a *fundingAccount) create(password string) error {
	secret, err := crypto.GenerateKey()
	if err != nil {
		return fmt.Errorf("funding account: %w", err)
	}
	a.Address = crypto.PubkeyToAddress(secret.PublicKey)
	key := &keystore.Key{Id: uuid.New(), Address: a.Address, PrivateKey: secret}
	raw, err := keystore.EncryptKey(key, password, keystore.LightScryptN, keystore.LightScryptP)
	if err != nil {
		return fmt.Errorf("funding account: %w", err)
	}
	return writeFile(a.Keystore, raw)
}
