package attention

import "github.com/keysteward/keysteward/api/wire"

// SignInFails is about the OIDC provider, with which people sign in.
var SignInFails = declare(Kind{
	code: "sign-in-fails", severity: warning, area: wire.AreaCluster,
	alert: "KeystewardSignInFails", runbook: "people-cannot-sign-in",
	when: "people cannot sign in with [OIDC](access.md#oidc) at some member, for a cause that is not theirs",
	notes: []string{
		"Each member reads the provider's configuration every 30 seconds. " +
			"The other causes are found when a person signs in.",
		"An error that the provider sends through the browser raises no item, because any caller can forge it.",
	},
})
