package stake

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Receiver returns the public key of the validator to which the operation adds stake, or nil if
// there is none.
func Receiver(op *fsmpb.StakeOperation) []byte {
	switch {
	case op.GetKind() == fsmpb.StakeOperation_KIND_TOP_UP:
		return op.GetPubkey()
	case slices.Equal(op.GetPubkey(), op.GetTarget()):
		return nil
	}
	return op.GetTarget()
}

// CheckReceiver checks that the ETH goes to a key that is not retired, and to an owner whom the
// operator has allowed. credentials are the withdrawal credentials of the validator that [Receiver]
// returns. Errors wrap [ErrImpossible].
func (p *Planner) CheckReceiver(
	view *fsm.View, op *fsmpb.StakeOperation, credentials validator.Credentials,
) (warning string, err error) {
	key := Receiver(op)
	if key == nil {
		return "", nil
	}
	v := Validator{PublicKey: validator.PublicKey(key), Credentials: credentials}
	k := view.Key(key)
	roles := Roles(op)
	if err := checkConditions(roles[len(roles)-1], v.PublicKey, conditions.Facts{View: view, Key: k}); err != nil {
		return "", err
	}
	var deposited *validator.Credentials
	if d := view.Deposit(key); len(d.GetCredentials()) == len(credentials) {
		deposited = (*validator.Credentials)(d.GetCredentials())
	}
	if deposited != nil && !deposited.CanBecome(credentials) {
		return "", impossible(
			"validator %s belongs to %s, but this cluster deposited for %s: another party's deposit came first",
			v.PublicKey, ownerText(credentials), ownerText(*deposited))
	}
	if op.GetKind() != fsmpb.StakeOperation_KIND_TOP_UP {
		return "", nil // A consolidation does not change the owner of the stake.
	}
	if view.DisputesOwner(k, credentials[:]) {
		return "", impossible("the withdrawal address of pool %s is disputed after a restore: see keysteward "+
			"restore status, and apply the pool first",
			view.PoolOf(k))
	}
	return p.checkOwner(v, deposited, fsm.PoolID(k) != 0 || view.TermsOf(k) != nil)
}

// Allows reports whether the credentials have a withdrawal address that the operator has allowed,
// with --withdrawal-address or --allowed-withdrawal-addresses.
func (p *Planner) Allows(c validator.Credentials) bool {
	owner, has := c.Address()
	return has && owner != [20]byte{} && (owner == p.Withdrawal || slices.Contains(p.Allowed, owner))
}

// checkOwner checks that the cluster may top up a validator, given who can withdraw the ETH
// afterward. deposited has the withdrawal credentials of the cluster's own deposit for the key. It
// is nil if the cluster made no deposit. inPool is true if the key is in a pool other than the
// default pool, or has deposit settings of its own.
func (p *Planner) checkOwner(v Validator, deposited *validator.Credentials, inPool bool) (warning string, err error) {
	_, hasAddress := v.Credentials.Address()
	_, hadAddress := cmp.Or(deposited, &validator.Credentials{}).Address()
	isStrict := len(p.Allowed) > 0 || inPool
	switch {
	case p.Allows(v.Credentials):
		return "", nil
	case deposited != nil && !hasAddress:
		// Allow the top-up: the validator has BLS credentials, whose withdrawal key is derived from
		// the cluster's own seed.
		return "", nil
	case deposited == nil && p.Account == [20]byte{} && !isStrict:
		// Without a funding account, the top-up can only come from the caller's own wallet.
		return fmt.Sprintf("the top-up will belong to %s: make sure that it is yours", ownerText(v.Credentials)), nil
	case deposited == nil, isStrict:
		return "", impossible(
			"validator %s belongs to %s, which is neither --withdrawal-address nor in --allowed-withdrawal-addresses",
			v.PublicKey, ownerText(v.Credentials))
	case hadAddress || v.Owner() == p.Account:
		// The servers' flags named this address for the deposit, or it is the payer's own.
		return "", nil
	}
	return "", impossible("validator %s belongs to %s, but this cluster deposited with BLS credentials: if you "+
		"changed the credentials to this address, add the address to --allowed-withdrawal-addresses",
		v.PublicKey, ownerText(v.Credentials))
}

func ownerText(c validator.Credentials) string {
	if address, ok := c.Address(); ok {
		return "withdrawal address " + validator.FormatAddress(address)
	}
	return "withdrawal credentials " + c.String()
}
