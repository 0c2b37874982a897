package checks

import (
	"fmt"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

var KeysInWrongPool = &Kind{
	Code: "keys-in-wrong-pool", Severity: warning, Area: wire.AreaKeys,
	Alert: generalAlert, Runbook: "fees-go-to-another-address",
	When:  "a key's withdrawal address is that of another pool, which has another fee recipient",
	Notes: []string{"Keys of the pool `default` are not checked, nor addresses of pools without a fee recipient."},
}

var misplacedKeys = Check{Kinds: []*Kind{KeysInWrongPool}, Find: misplacedItems}

func misplacedItems(f *facts.Facts) (items []Item) {
	for _, m := range f.Misplaced {
		items = append(items, misplacedItem(m))
	}
	return items
}

func misplacedItem(m facts.MisplacedKeys) Item {
	text := func(owner string) string {
		return fmt.Sprintf("The withdrawal address of %s is that of %s, but the fees do not go to that pool's "+
			"fee recipient. A staking protocol can fine that as theft.", format.Plural(m.Count, "key"), owner)
	}
	return Item{
		Kind: KeysInWrongPool, Scope: scope.Pool(m.Pool),
		Title: "Pool " + m.Pool + " has keys of another owner",
		Text:  text("pool " + m.RightPool),
		Action: "Move the keys with keysteward keys move --pool " + m.RightPool + ". " +
			"If both pools have one owner, you can give them the same fee recipient instead.",
		Command: shell.Join("keysteward", "keys", "list", "--pool", m.Pool,
			"--withdrawal-address", validator.FormatAddress(m.Address)),
		Brief: briefly(text("another pool"), adviceTellOperator),
	}
}
