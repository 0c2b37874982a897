package deposits

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"runtime"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// offeredFile builds a deposit_data.json from deposit data that the servers return in pages. It
// verifies each page while the next pages arrive.
type offeredFile struct {
	// networkName, if set, replaces the name of the network that the servers report.
	networkName string
	// check, if set, is called for each deposit.
	check    func(validator.DepositData) error
	progress func(keys int)

	network validator.Network
	keys    map[validator.PublicKey]bool
	leftOut []wire.LeftOutOffer
}

func (f *offeredFile) build(pages iter.Seq2[wire.DepositDataPage, error]) ([]byte, error) {
	f.keys = map[validator.PublicKey]bool{}
	var work errgroup.Group
	work.SetLimit(runtime.GOMAXPROCS(0))
	defer work.Wait() //nolint:errcheck // after another error
	var parts []*bytes.Buffer
	for page, err := range pages {
		if err != nil {
			return nil, err
		}
		network, deposits, err := f.parse(page)
		if err != nil {
			return nil, err
		}
		f.network = network
		f.leftOut = append(f.leftOut, page.LeftOut...)
		part := &bytes.Buffer{}
		parts = append(parts, part)
		work.Go(func() error { return validator.EncodeDepositFile(part, network, deposits) })
		f.progress(len(f.keys))
	}
	if err := work.Wait(); err != nil {
		return nil, fmt.Errorf("verify deposit data: %w", err)
	}
	var entries [][]byte
	for _, part := range parts {
		if inner := bytes.Trim(part.Bytes(), "[]"); len(inner) > 0 {
			entries = append(entries, inner)
		}
	}
	return joinDeposits(entries), nil
}

func (f *offeredFile) parse(page wire.DepositDataPage) (validator.Network, []validator.DepositData, error) {
	network, err := networkOf(cmp.Or(f.networkName, page.Network), page.ForkVersion)
	if err != nil {
		return network, nil, err
	}
	deposits := make([]validator.DepositData, len(page.Deposits))
	for i, d := range page.Deposits {
		deposits[i], err = parseDepositData(d)
		if err != nil {
			return network, nil, fmt.Errorf("%w: %w", client.ErrAnswer, err)
		}
		key := deposits[i].PublicKey
		if f.keys[key] {
			return network, nil, fmt.Errorf("%w: %w: %s", client.ErrAnswer, validator.ErrDuplicate, key)
		}
		f.keys[key] = true
		if f.check != nil {
			if err := f.check(deposits[i]); err != nil {
				return network, nil, err
			}
		}
	}
	return network, deposits, nil
}
