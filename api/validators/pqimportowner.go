package validators

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

// findUsers finds the validators that have sent or registered each key. It asks the chain only
// about keys that the state has not bound to a validator.
func (s *Service) findUsers(c *httpserver.Call, keys []*importedPQKey) error {
	var unbound []leanxmss.Parameter
	for _, k := range keys {
		if c.Node().View().PQKey(k.Key.PublicKey[:]) == nil {
			unbound = append(unbound, k.Key.PublicKey.Parameter())
		}
	}
	users, err := s.usersOfParameters(c, unbound)
	if err != nil {
		return err
	}
	for _, k := range keys {
		k.users = slices.Clone(users[k.Key.PublicKey.Parameter()])
	}
	for row := range c.Node().View().PQValidators() {
		for _, k := range keys {
			parameter := k.Key.PublicKey.Parameter()
			if fsm.HasPQRequestWith(row, parameter[:]) && !k.hasUser(row.GetPubkey()) {
				k.users = append(k.users, row.GetPubkey())
			}
		}
	}
	return nil
}

func (k *importedPQKey) hasUser(pubkey []byte) bool {
	return slices.ContainsFunc(k.users, func(user []byte) bool { return bytes.Equal(user, pubkey) })
}

// findValidator sets the key's validator, or returns why it cannot. The key's row may be nil.
//
// Anybody can register a key with the same first half for a validator of her own. So other users
// do not count against a validator that the chain has too.
func (k *importedPQKey) findValidator(known *fsmpb.PQKey) (refusal string) {
	var named []byte
	if k.Registration != nil {
		named = k.Registration.Pubkey[:]
	}
	conflict := func(other []byte, where string) string {
		return fmt.Sprintf("the registration file is for validator %s, but %s has this key for validator %s: "+
			"a key must never serve two validators", httpserver.Hex(named), where, httpserver.Hex(other))
	}
	switch {
	case known != nil && named != nil && !bytes.Equal(named, known.GetPubkey()):
		return conflict(known.GetPubkey(), "the cluster")
	case known != nil:
		k.pubkey = known.GetPubkey()
	case named != nil && len(k.users) > 0 && !k.hasUser(named):
		return conflict(k.users[0], "the chain")
	case named != nil:
		k.pubkey = named
	case len(k.users) == 1:
		k.pubkey = k.users[0]
	case len(k.users) > 1:
		return "the chain has this key for several validators: add the pq_registration_data file of yours to the folder"
	default:
		return "neither a registration file nor the chain says which validator this key belongs to: " +
			"run the deposit CLI's pq-registration, and add its pq_registration_data file to the folder"
	}
	return ""
}
