package action

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConfirmationNamesItsObject(t *testing.T) {
	t.Parallel()
	key := "0x" + strings.Repeat("ab", 48)
	for outcome, want := range map[string]string{
		"pause:key " + key:          "Signing was paused for key 0xabababab….",
		"pause:all":                 "Signing was paused for all keys.",
		"unpause:pod a/b in pool c": "The pause was lifted for pod a/b in pool c.",
		"retire:" + key:             "The key 0xabababab… was retired.",
		"restore:number 2":          "The restore number 2 was confirmed.",
		"pause":                     "Signing was paused for the chosen keys.",
		"withdraw:a. Send ETH to b": "The request of the pod was withdrawn.",
		"transfer:<b>":              "Leadership was transferred to another member.",
		"unknown:a/b":               "",
	} {
		require.Equal(t, want, Done(outcome))
	}
	for name := range actions {
		require.Contains(t, Done(name+":shop/web"), "shop/web", name)
	}
}
