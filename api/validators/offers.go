package validators

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/depositwait"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/keys"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// To offer a key is to issue its deposit data, so that another party can pay the deposit.

const (
	// offerPage is the number of keys in one page. Deriving and signing that many takes less than a
	// second.
	offerPage = 250
	// These constants limit the requests that register previously issued deposit data. One request
	// has at most maxRegistration deposits. To find the derivation index of each deposit's key, the
	// server derives keys in order, about registrationStep keys per request. The search ends when
	// it is registrationGap indexes past the last index known to be in use.
	maxRegistration  = 100
	registrationStep = 2048
	registrationGap  = 5 * fsm.MaxOffer
)

var batchID = regexp.MustCompile(`^[A-Za-z0-9._-]{1,100}$`)

// offeredKeys serializes the requests that offer keys. The requests must run one at a time, because
// each takes its derivation indexes from the current state. offeredKeys also caches the index of
// each public key that findIndexes has derived.
type offeredKeys struct {
	sync.Mutex

	seed    string
	indexes map[validator.PublicKey]uint64
}

// beginOffer checks that the cluster can offer keys for another party to pay for. It returns the
// leader's state, and the pool from the request path.
func (s *Service) beginOffer(c *httpserver.Call) (*fsm.View, *fsmpb.Pool, error) {
	if err := c.RequireUnsealed(); err != nil {
		return nil, nil, err
	}
	if err := c.Barrier(); err != nil {
		return nil, nil, err
	}
	view := c.Node().View()
	pool := view.Pool(c.Param("pool"))
	switch {
	case pool == nil:
		return nil, nil, cmp.Or(checkPool(view, c.Param("pool")),
			error(problem.BadField("pool",
				"the cluster itself pays for the keys of the default pool: name a pool whose spec.payer is external")))
	case s.cfg.Stakes == nil:
		return nil, nil, problem.New(problem.WrongState,
			"the servers need an execution client to detect the deposits: "+
				"start them with --execution-rpc (with --deposits off, they need no funding account)")
	case view.Secret(fsm.SecretSeed) == nil:
		return nil, nil, problem.New(problem.WrongState, "the cluster has no seed: run keysteward init")
	case fsm.WithdrawalAddressReverted(pool) && !view.RestoreOpen():
		return nil, nil, problem.New(problem.WrongState, "a restore reverted pool %s to an earlier withdrawal "+
			"address: see keysteward restore status, and apply the pool first", pool.GetName())
	}
	return view, pool, nil
}

// offerKeys returns deposit data for keys that another party pays for. It signs the data only after
// the state has marked the keys as offered, so the cluster never pays for them too.
func (s *Service) offerKeys(c *httpserver.Call, body wire.OfferRequest) (httpserver.Answer, error) {
	s.offered.Lock()
	defer s.offered.Unlock()
	view, pool, err := s.beginOffer(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := checkOffer(view, &c.Caller, pool, body); err != nil {
		return httpserver.Answer{}, err
	}
	if err := checkUnpaidOffers(c.Caller, view, pool, body); err != nil {
		return httpserver.Answer{}, err
	}
	//nolint:gosec // checked by checkOffer
	offer := &fsmpb.OfferKeys{
		Pool:       pool.GetName(),
		Id:         body.ID,
		Count:      uint32(body.Count),
		AmountGwei: uint64(body.AmountGwei),
		From:       uint32(body.From),
		FirstIndex: view.OfferStart(pool.GetId(), body.ID),
	}
	secrets, pubkeys, err := s.deriveKeys(c.Context(),
		offer.GetFirstIndex()+uint64(offer.GetFrom()), int(min(offerPage, body.Count-body.From)))
	if err != nil {
		return httpserver.Answer{}, err
	}
	defer validator.ZeroAll(secrets)
	offer.Pubkeys = pubkeys
	if _, err := c.Propose(fsmpb.NewCommand(offer)); err != nil {
		return httpserver.Answer{}, err
	}
	next := body.From + offerPage
	if next >= body.Count {
		next = 0
	}
	page, err := s.signDepositData(c, c.Node().View(), secrets, pubkeys)
	page.Next = next
	return uncachedAnswer(page), err
}

func checkOffer(view *fsm.View, c *access.Caller, pool *fsmpb.Pool, body wire.OfferRequest) error {
	switch {
	case !batchID.MatchString(body.ID):
		return problem.BadField("id", "expected 1 to 100 letters, digits, dots, hyphens and underscores")
	case body.Count < 1 || body.Count > fsm.MaxOffer:
		return problem.BadField("count", "%d is not between 1 and %d", body.Count, fsm.MaxOffer)
	case body.From < 0 || body.From >= body.Count:
		return problem.BadField("from", "%d is not a position in a batch of %d keys", body.From, body.Count)
	case pool.GetSettings().GetExternal() && !view.RestoreOpen() && !view.Meta().GetOffers().GetSearchDone():
		return problem.New(problem.NotReady, "the leader is searching the chain for earlier deposits of this seed: %s",
			cmp.Or(depositwait.Reason(view, c).Detail, "try again in a few seconds"))
	case body.AmountGwei != 0:
		return checkAmount(body.AmountGwei, pool.GetSettings())
	}
	return nil
}

// maxUnpaidOffers limits how many keys of one pool can wait for another party to pay their
// deposits. Admins of the whole cluster may exceed it.
//
// The limit protects the other pools, because all pools derive such keys from one range of indexes.
// After a restore, the cluster finds the keys again by scanning that range, and gives up after a
// long run of unpaid keys. Pools with keys beyond that gap could not register their deposit data
// again.
const maxUnpaidOffers = 2 * fsm.MaxOffer

func checkUnpaidOffers(c access.Caller, view *fsm.View, pool *fsmpb.Pool, body wire.OfferRequest) error {
	if !c.Limited() || view.HasOffer(pool.GetId(), body.ID) {
		return nil
	}
	if unpaid := view.UnpaidOffers(pool.GetId()); int64(unpaid)+body.Count > maxUnpaidOffers {
		return problem.New(problem.TooMany, "pool %s has %d offered keys without a deposit, "+
			"and %d more would exceed the limit of %d: use those keys first, "+
			"or ask an admin of the whole cluster", pool.GetName(), unpaid, body.Count, maxUnpaidOffers)
	}
	return nil
}

// deriveKeys derives n keys from the seed, starting at the index first. The caller must zero the
// secrets after use.
func (s *Service) deriveKeys(
	ctx context.Context, first uint64, n int,
) (secrets []*validator.SecretKey, pubkeys [][]byte, err error) {
	list := make([]*fsmpb.Key, n)
	for i := range list {
		list[i] = &fsmpb.Key{Index: first + uint64(i)}
	}
	secrets, err = s.cfg.Sealer.Secrets(ctx, list)
	if err != nil {
		return nil, nil, err
	}
	pubkeys = make([][]byte, n)
	return secrets, pubkeys, keys.OnAllCores(context.WithoutCancel(ctx), n, func(i int) error {
		pubkey := secrets[i].PublicKey()
		pubkeys[i] = pubkey[:]
		return nil
	})
}

// signDepositData signs deposit data with the amount and the withdrawal credentials in each key's
// record. These credentials must still match the pool's settings. The signatures are not verified
// here, because the client does that.
func (s *Service) signDepositData(
	c *httpserver.Call, view *fsm.View, secrets []*validator.SecretKey, pubkeys [][]byte,
) (wire.DepositDataPage, error) {
	network := s.cfg.Stakes.Network
	page := wire.DepositDataPage{
		Network:     network.Name,
		ForkVersion: httpserver.Hex(network.ForkVersion[:]),
		Deposits:    make([]wire.DepositData, len(pubkeys)),
	}
	err := keys.OnAllCores(c.Context(), len(pubkeys), func(i int) error {
		k := view.Key(pubkeys[i])
		if k.GetState() != fsmpb.KeyState_KEY_STATE_OFFERED || view.PoolOf(k) != c.Param("pool") {
			return problem.New(problem.WrongState, "key 0x%x of this batch has a deposit, or was retired or moved, "+
				"so it must not be paid for again: "+
				"get the deposit data of the other keys with keysteward deposits export --pool", pubkeys[i])
		}
		t := view.TermsOf(k)
		if view.OfferDiffers(k, view.Pool(c.Param("pool"))) {
			return problem.New(problem.WrongState, "key 0x%x of this batch has the withdrawal credentials 0x%x, "+
				"but the pool has changed since: "+
				"revert that change, or start a new batch", pubkeys[i], t.GetCredentials())
		}
		d := validator.DepositData{
			PublicKey:   validator.PublicKey(pubkeys[i]),
			Credentials: validator.Credentials(t.GetCredentials()),
			AmountGwei:  t.GetAmountGwei(),
		}
		page.Deposits[i] = wire.DepositData{
			Pubkey:                d.PublicKey.String(),
			WithdrawalCredentials: d.Credentials.String(),
			AmountGwei:            httpserver.Int(d.AmountGwei),
			Signature:             secrets[i].Sign(d.SigningRoot(network.ForkVersion)).String(),
		}
		return nil
	})
	return page, err
}

func (s *Service) offeredData(c *httpserver.Call) (httpserver.Answer, error) {
	from, err := strconv.ParseUint(cmp.Or(c.Query.Get("from"), "0"), 10, 63)
	if err != nil {
		return httpserver.Answer{}, problem.BadField(
			"from",
			"expected the value of the field \"next\" from the previous page",
		)
	}
	view, pool, err := s.beginOffer(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if view.RestoreOpen() {
		// After a restore, keys may have deposits that the cluster has not found again yet.
		return httpserver.Answer{}, errRestoreOpen()
	}
	var list []*fsmpb.Key
	var pubkeys [][]byte
	var leftOut []wire.LeftOutOffer
	next := int64(0)
	for k := range view.OfferedKeys(pool.GetId(), from) {
		if len(list)+len(leftOut) == offerPage {
			next = httpserver.Int(k.GetIndex())
			break
		}
		if view.OfferDiffers(k, pool) {
			leftOut = append(leftOut, wire.LeftOutOffer{
				Pubkey:                httpserver.Hex(k.GetPubkey()),
				WithdrawalCredentials: httpserver.Hex(view.TermsOf(k).GetCredentials()),
			})
			continue
		}
		list = append(list, k)
		pubkeys = append(pubkeys, k.GetPubkey())
	}
	secrets, err := s.cfg.Sealer.Secrets(c.Context(), list)
	if err != nil {
		return httpserver.Answer{}, err
	}
	defer validator.ZeroAll(secrets)
	page, err := s.signDepositData(c, view, secrets, pubkeys)
	page.Next = next
	page.LeftOut = leftOut
	return uncachedAnswer(page), err
}

// registerOffers registers deposit data that was issued earlier. For each key in the data, it finds
// the derivation index and records the key in the state.
func (s *Service) registerOffers(c *httpserver.Call, body wire.Registration) (httpserver.Answer, error) {
	s.offered.Lock()
	defer s.offered.Unlock()
	view, pool, err := s.beginOffer(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	wanted, err := s.readRegistration(view, body)
	if err != nil {
		return httpserver.Answer{}, err
	}
	cmd := &fsmpb.RegisterOffers{Pool: pool.GetName(), Complete: body.Complete}
	answer := wire.Registered{Missing: []string{}}
	answer.Next, err = s.findIndexes(c.Context(), view, wanted)
	if err != nil {
		return httpserver.Answer{}, err
	}
	for _, f := range wanted {
		if f.GetIndex() == 0 {
			answer.Missing = append(answer.Missing, httpserver.Hex(f.GetPubkey()))
		} else {
			cmd.Keys = append(cmd.Keys, f)
		}
	}
	if len(cmd.GetKeys()) > 0 || body.Complete {
		_, err = c.Propose(fsmpb.NewCommand(cmd))
	}
	return httpserver.OK(answer), err
}

// readRegistration verifies the deposit data, and returns the keys that must be registered. A key's
// index is set if the state knows it.
func (s *Service) readRegistration(view *fsm.View, body wire.Registration) (wanted []*fsmpb.FoundKey, err error) {
	switch n := len(body.Deposits); {
	case n > maxRegistration || body.Complete == (n > 0):
		return nil, problem.BadField("deposits",
			"%d entries: expected 1 to %d, or none if complete is true", n, maxRegistration)
	case body.Complete && !view.Meta().GetOffers().GetSearchDone():
		return nil, problem.New(problem.NotReady, "the leader is searching the chain for earlier deposits of this seed")
	}
	deposits, err := validator.VerifyDeposits(s.cfg.Stakes.Network.ForkVersion, len(body.Deposits),
		func(i int) (validator.DepositData, error) { return decodeDeposit(body.Deposits[i]) })
	if err != nil {
		return nil, problem.BadField("deposits", "entry %d: %v", len(deposits)+1, err)
	}
	for _, d := range deposits {
		k := view.Key(d.PublicKey[:])
		offeredWithoutPool := fsm.IsUnplaced(k) && fsm.IsOfferedIndex(k)
		if k == nil || offeredWithoutPool {
			wanted = append(wanted, &fsmpb.FoundKey{
				Pubkey: d.PublicKey[:],
				Index:  k.GetIndex(),
				Stake:  &fsmpb.Stake{Credentials: d.Credentials[:], AmountGwei: d.AmountGwei},
			})
		}
	}
	return wanted, nil
}

func decodeDeposit(given wire.DepositData) (validator.DepositData, error) {
	d := validator.DepositData{AmountGwei: uint64(max(0, given.AmountGwei))}
	err := cmp.Or(decodeHexInto(d.PublicKey[:], given.Pubkey),
		decodeHexInto(d.Credentials[:], given.WithdrawalCredentials),
		decodeHexInto(d.Signature[:], given.Signature))
	return d, err
}

func decodeHexInto(to []byte, text string) error {
	data, err := hex.DecodeString(strings.TrimPrefix(text, "0x"))
	if err != nil || len(data) != len(to) {
		return fmt.Errorf("expected a value of %d hex digits", 2*len(to))
	}
	copy(to, data)
	return nil
}

// findIndexes searches for the derivation indexes of the wanted keys by deriving keys from the
// seed. It stores each index that it finds in the wanted entry. It returns the index at which the
// next request continues the search, or 0 if the search has ended.
func (s *Service) findIndexes(ctx context.Context, view *fsm.View, wanted []*fsmpb.FoundKey) (next int64, err error) {
	o := &s.offered
	if seed := view.Secret(fsm.SecretSeed).GetFingerprint(); o.seed != seed || o.indexes == nil {
		o.seed = seed
		o.indexes = map[validator.PublicKey]uint64{}
	}
	for step := 0; ; step += offerPage {
		missing := false
		searched := uint64(len(o.indexes))
		for _, f := range wanted {
			f.Index = cmp.Or(f.GetIndex(), o.indexes[validator.PublicKey(f.GetPubkey())])
			missing = missing || f.GetIndex() == 0
		}
		if !missing || searched >= view.Meta().GetOffers().GetUsed()+registrationGap {
			return 0, nil
		}
		if step >= registrationStep {
			return httpserver.Int(fsm.FirstOfferedIndex + searched), nil
		}
		secrets, pubkeys, err := s.deriveKeys(ctx, fsm.FirstOfferedIndex+searched, offerPage)
		validator.ZeroAll(secrets)
		if err != nil {
			return 0, err
		}
		for i, pubkey := range pubkeys {
			o.indexes[validator.PublicKey(pubkey)] = fsm.FirstOfferedIndex + searched + uint64(i)
		}
	}
}
