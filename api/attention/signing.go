package attention

import "github.com/keysteward/keysteward/api/wire"

// These kinds are about the remote signer and its clients.
var (
	ClientCertificate = declare(Kind{
		code: "client-certificate", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: "a-certificate-has-expired",
		when: "a validator has sent a client certificate in the last sixth of its life, within 10 minutes",
	})
	TokenExpired = declare(Kind{
		code: "token-expired", severity: critical, area: wire.AreaKeys,
		alert: "KeystewardTokenExpired", runbook: "a-token-expires",
		when: "a validator has sent an [expired token](access.md#expiry) within 10 minutes",
	})
	SignatureRefused = declare(Kind{
		code: "signature-refused", severity: critical, area: wire.AreaKeys,
		alert: "KeystewardTwoValidators", runbook: remedyTable,
		when:  "a pod asks for a slashable signature, or for over a minute with a key that it does not hold",
		notes: []string{"The item ends 15 minutes after the pod's last request."},
	})
	SigningFailed = declare(Kind{
		code: "signing-failed", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: remedyTable,
		when: "the signer [refuses](#refused-signing-requests) a pod's requests for one of the reasons below",
		notes: []string{
			"It is listed at once for `malformed` and `invalid`, and after 15 minutes for `not-in-share`.",
			"It is listed after a minute for `clock-differs`, `late-request`, `unauthenticated`, " +
				"`unknown-key`, `no-share`, and for limits other than `--rate-limit`.",
			"It ends two epochs after the last refusal, or after a minute for `no-share`.",
			"Refusals that an unconfirmed restore causes raise no item.",
		},
	})
	FeeRecipient = declare(Kind{
		code: "fee-recipient", severity: critical, area: wire.AreaKeys,
		alert: generalAlert, runbook: "fees-go-to-another-address",
		when: "a pod has asked for a signature with another " +
			"[fee recipient](../validators/pools.md#fee-recipient) " +
			"than its pool's within 15 minutes, and has not named the right one since",
		notes: []string{
			"A pod of a shared pool has one epoch to do so.",
			"In the two epochs after a change of the address, that is only `signing-failed`.",
		},
	})
	KeysUnserved = declare(Kind{
		code: "keys-unserved", severity: critical, area: wire.AreaKeys,
		alert: "KeystewardKeysUnserved", runbook: "shared-keys-lack-clients",
		when: "for 30 seconds some keys of a [shared pool](../validators/shared-pools.md#when-pods-change) " +
			"have been in no working pod",
		notes: []string{"The item waits two epochs longer while a pod has yet to attest and none is broken."},
	})
	AttestationRefused = declare(Kind{
		code: "attestation-refused", severity: critical, area: wire.AreaKeys,
		alert: "KeystewardAttestationsUnconfirmed", runbook: "attestations-are-not-confirmed",
		when: "a pod asks for attestations that the " +
			"[beacon nodes do not confirm](../validators/confirmation.md); until two epochs after the last refusal",
	})
	AttestationUnconfirmed = declare(Kind{
		code: "attestation-unconfirmed", severity: warning, area: wire.AreaKeys,
		alert: "KeystewardAttestationsUnconfirmed", runbook: "attestations-are-not-confirmed",
		when: "a member has signed attestations for 30 seconds while too few beacon nodes answered, " +
			"or has signed disputed ones with `--confirm-mode warn`, " +
			"or fails votes because its beacon nodes are silent or repeatedly lack the block",
	})
	BeaconNodeDiffers = declare(Kind{
		code: "beacon-node-differs", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: "attestations-are-not-confirmed",
		when: "a beacon node has had another source or target than the others for 30 seconds",
	})
	KeysLackCopies = declare(Kind{
		code: "keys-lack-copies", severity: warning, area: wire.AreaKeys,
		alert: "KeystewardKeysUnserved", runbook: "shared-keys-lack-clients",
		when:  "for 5 minutes some keys have been in fewer working pods than `copies`",
		notes: []string{"The item waits two epochs longer while a pod has yet to attest and none is broken."},
	})
	PodFailed = declare(Kind{
		code: "pod-failed", severity: warning, area: wire.AreaKeys,
		alert: "KeystewardKeysUnserved", runbook: "shared-keys-lack-clients",
		when: "a pod of a shared pool has [failed](../validators/shared-pools.md#states-of-a-pod) without being paused",
	})
	PodSkipsDuties = declare(Kind{
		code: "pod-skips-duties", severity: warning, area: wire.AreaKeys,
		alert: "KeystewardKeysUnserved", runbook: "shared-keys-lack-clients",
		when: "a pod of a shared pool " +
			"[leaves blocks, keys or sync duties to others](../validators/shared-pools.md#results-of-a-pod)",
	})
	ClientOutdated = declare(Kind{
		code: "client-outdated", severity: warning, area: wire.AreaKeys,
		alert: "KeystewardProposalsFailing", runbook: "blocks-are-lost",
		when: "a pod asks with a [superseded fork version](../validators/forks.md#a-client-that-misses-a-fork), " +
			"or attests but asks for none of " +
			"[the messages of Gloas](../validators/forks.md#clients-that-sign-gloas-blocks-remotely)",
	})
	BuildersNotSet = declare(Kind{
		code: "builders-not-set", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: "prepare-for-a-fork",
		when: "for a minute, a pod's validator client has not accepted its pool's " +
			"[builders](../validators/pools.md#builders)",
	})
	SettingRefused = declare(Kind{
		code: "setting-refused", severity: warning, area: wire.AreaKeys,
		alert: generalAlert, runbook: remedyTable,
		when: "for a minute, a pod's validator client has refused another " +
			"[setting of its pool](../validators/shared-pools.md#what-the-proxy-does), or the removal of one",
	})
	SourceNotJustified = declare(Kind{
		code: "source-not-justified", severity: critical, area: wire.AreaKeys,
		alert: generalAlert, runbook: "keys-wait-for-the-chain",
		when: "for two epochs the chain has stayed below the " +
			"[source that moved or restored keys need](../validators/validators.md#when-the-chain-does-not-justify), " +
			"or below the [source in new files for keystores](../validators/validators.md#in-the-file-for-keystores)",
		notes: []string{
			"There is one item for each pool. It [stands for](#items-and-their-causes) " +
				"those about a pod or pool only if all its keys wait.",
			"One more is about all pods with keystores, and stands for no other.",
		},
	})
	SigningPaused = declare(Kind{
		code: "signing-paused", severity: warning, area: wire.AreaKeys,
		alert: "KeystewardSigningPaused", runbook: "signing-is-paused",
		when: "signing is [paused](../validators/duties.md#pause-signing)",
	})
)
