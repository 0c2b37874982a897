package keys

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	askedWords      = 3
	confirmAttempts = 3
)

// confirmWords prints a mnemonic and asks for some of its words, to ensure that the user has a copy.
func confirmWords(cmd *cobra.Command, mnemonic validator.Mnemonic, yes bool) error {
	w := cmd.ErrOrStderr()
	words := strings.Fields(mnemonic.Reveal())
	fmt.Fprint(w, "This mnemonic restores all keys. It is shown once: write it down.\n\n")
	for i, word := range words {
		fmt.Fprintf(w, "%4d. %-10s", i+1, word)
		if i%4 == 3 {
			fmt.Fprintln(w)
		}
	}
	fmt.Fprintln(w)
	if yes {
		return nil
	}
	answers := bufio.NewReader(cmd.InOrStdin())
	for range confirmAttempts {
		right, err := askWords(cmd.Context(), w, answers, words)
		if err != nil {
			return fmt.Errorf("mnemonic not confirmed, nothing was submitted: %w", err)
		}
		if right {
			return nil
		}
		fmt.Fprintln(w, "Wrong word. Check the list and try again.")
	}
	return errors.New("mnemonic not confirmed, nothing was submitted")
}

func askWords(ctx context.Context, w io.Writer, answers *bufio.Reader, words []string) (bool, error) {
	numbers := rand.Perm(len(words))[:askedWords] //nolint:gosec // which words are asked is no secret
	slices.Sort(numbers)
	for _, i := range numbers {
		fmt.Fprintf(w, "Word %d: ", i+1)
		answer, err := kit.ReadLine(ctx, answers)
		if err != nil {
			return false, err
		}
		if !strings.EqualFold(strings.TrimSpace(answer), words[i]) {
			return false, nil
		}
	}
	return true, nil
}
